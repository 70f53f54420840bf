# Copy the teams' config entries from ConfigMaps to Consul, and report in Events: team_rules/README.md.
#   $1, $2, $3  team_entries.jq, team_changes.jq and team_events.jq
#   TEAM_NAMESPACES, SELECTOR  where the ConfigMaps are, and their labels. rounds.sh has further variables
#   KINDS  the kinds of entries between commas, each after those on which it may depend
#   TEAM_SERVICES  a word NAMESPACE/SERVICE for each service whose entries a team may write
#   TEAM_MARK, STACK_MARK  `managed-by` in the Meta of the teams' entries, and of the stack's
#   WORK  a directory. It has the file ready once Consul has answered, and a directory for each namespace
set -u
. library.sh
. ../../mesh/rounds.sh

ENTRIES=$1
CHANGES=$2
EVENTS=$3

# One namespace must not use up the memory of all.
MOST_BYTES=4000000

config_maps() { echo "/api/v1/namespaces/$NAMESPACE/configmaps?labelSelector=$SELECTOR&pretty=false"; }

# `make_plan SECONDS`: Consul is read first. So if the other pod has written something newer, the check-and-set fails.
make_plan() {
    call "config/{$KINDS}" --fail-early --max-time "$1" >live && touch "$WORK/ready" &&
        call_kubernetes "$(config_maps)" --max-time "$1" >listed || return
    [ "$(wc -c <listed)" -le "$MOST_BYTES" ] || fail "the labelled ConfigMaps have more than $MOST_BYTES bytes"
    jq "$ENTRIES" listed >declared && jq --null-input --raw-output --compact-output "$CHANGES" declared live >plan
}

# `is_refusal MESSAGE`: succeed if a write has failed because of its entry.
is_refusal() {
    case $1 in
    *"No cluster leader" | *"leadership lost while committing log") return 1 ;;
    "curl: (22)"*"error: "40[03]* | "curl: (22)"*"error: 500"*) ;;
    *) return 1 ;;
    esac
}

# `change SECONDS`: make the changes of the plan, and write a line `KIND/NAME REASON` into the file refusals for each that Consul refuses.
change() {
    local entry method path body said
    sed 1d plan | while read -r entry method path body; do
        said=$(send "$method" "$path" "$body" --max-time "$1" 2>&1) && continue
        is_refusal "$said" || fail "$said" >&2
        printf '%s\n' "$entry $(one_line "${said#curl: (22)*: [0-9][0-9][0-9]}")"
    done >refusals
}

# Write the Events that have changed.
report() {
    local event
    pick "$(head -n 1 plan)" --rawfile refusals refusals "$EVENTS" >events || return
    jq 'select(.type == "Warning")' events >warnings
    sort events reported reported | uniq -u | while read -r event; do
        pick "$event" '.firstTimestamp = (now | todate) | .lastTimestamp = .firstTimestamp' >dated
        call_kubernetes "/api/v1/namespaces/$NAMESPACE/events/$(pick "$event" .metadata.name)" --request PUT \
            --header 'Content-Type: application/json' --data-binary @dated --output /dev/null || exit
    done && mv events reported
}

# One change can make another possible, and a check-and-set fails silently. So repeat until Consul refuses all that is left.
round() {
    for _ in 1 2 3 4 5; do
        make_plan "$1" && change "$1" || return
        [ "$(sed 1d plan | wc -l)" -gt "$(wc -l <refusals)" ] || { report; return; }
    done
    fail "the entries keep changing"
}

# When the stack hands intentions over to a team, calls are denied until the next round.
follow_intentions() {
    while sleep 1; do
        [ ! -s warnings ] || { await_consul 'config/service-intentions?stale'; wake; }
    done
}

# `serve NAMESPACE`: each namespace has processes of its own, so that no team waits for another.
serve() {
    export NAMESPACE="$1"
    rm -rf "$WORK/in-$1" && mkdir "$WORK/in-$1" && cd "$WORK/in-$1" && touch reported || return
    { follow_kubernetes "$(config_maps)" & follow_intentions; } | work "Rules of $1"
}

main() {
    local namespace
    trap exit TERM
    for namespace in $TEAM_NAMESPACES; do serve "$namespace" & done
    wait
}

main
