# Write the declared config entries, and delete the stack's others. Idempotent. Consul validates each change against all other entries,
# so first find an order of changes on a temporary agent that has a copy of them: docs/adr/0040-try-config-entries-first.md.
#   ENTRIES  a file with a line `KIND/NAME JSON` for each entry; missing if there is none
#   ENTRY_KINDS, ENTRY_MARK  the kinds between commas, and the KEY=VALUE in the Meta of the stack's entries
#   TEAM_SERVICES  a word NAMESPACE/SERVICE for each service whose entries a team may write
#   TEAM_MARK  `managed-by` in the Meta of the teams' entries
#   MANAGEMENT_DIR, DATACENTER  the cluster
#   TRIAL_IP  the loopback address of the temporary agent
#   STEP_TIMEOUT  how long to try
#   REFUSED  the exit code if there is no such order
# A step is a line `write KIND/NAME JSON` or `delete KIND/NAME`. The files in a temporary directory have steps, one to a line.
set -u
. library.sh

# `take VERB ENTRY JSON`: if Consul refuses the step, print the entry and the reason in one line, and fail.
take() {
    local said
    if [ "$1" = write ]; then said=$(send PUT config "$3" 2>&1); else said=$(send DELETE "config/$2" '' 2>&1); fi && return
    printf '%s\n' "Cannot $1 $2: $(one_line "${said#curl: (22)*: [0-9][0-9][0-9]}")"
    return 1
}

on_trial() (
    CONSUL_HTTP_ADDR=http://$TRIAL_IP:8500 CONSUL_HTTP_TOKEN_FILE=''
    "$@"
)

# Copy the cluster's entries into the file copies, and list them in the files own, teams and foreign. Consul ignores the case of names.
# If a team has lost a service, its entries count as own, and so are deleted.
read_entries() {
    # After its first line, an error has the earlier answers.
    call "config/{$ENTRY_KINDS}" --fail-early >live 2>error || { head -n 1 error; return 1; }
    jq --raw-output '.[] | "write copy \(.)"' live >copies &&
        jq --raw-output '.[] | (.Name // "mesh" | ascii_downcase) as $name
            | (.Meta["managed-by"] == env.TEAM_MARK) as $of_team
            | if $of_team and ("\(.Meta["config-map"] // "" | split("/")[0])/\($name)" | IN(env.TEAM_SERVICES | split(" ")[]))
              then "teams \(.Kind)/\($name)"
              elif ($of_team or any(.Meta // {} | to_entries[]; "\(.key)=\(.value)" == env.ENTRY_MARK)) and ($name | test("\\A[-_a-z0-9*]+\\z"))
              then "own \(.Kind)/\($name)" else "foreign \(.Kind)/\($name | gsub("\n"; " "))" end' live >listed || return
    sed -n 's/^own //p' listed >own
    sed -n 's/^teams //p' listed >teams
    sed -n 's/^foreign //p' listed >foreign
    if [ -e "$ENTRIES" ]; then sed 's/^/write /' "$ENTRIES"; fi >declared
    cut -d ' ' -f 2 declared >names
}

# A new leader accepts intentions a moment after the other kinds.
start_trial() {
    empty_agent "$TRIAL_IP" 8500 -node=trial -datacenter="$DATACENTER" -bind="$TRIAL_IP" >trial.log 2>&1 &
    trap 'kill -9 $! 2>/dev/null' EXIT
    for _ in $(seq 300); do
        on_trial take delete service-intentions/none >/dev/null && return
        kill -0 $! 2>/dev/null || break
        sleep 0.2
    done
    fail "The temporary agent that validates the config entries does not start: $(tail -n 5 trial.log)"
}

# `settle FILE`: take its steps on the temporary agent, and move them to the file plan. Repeat those that it refuses while others
# succeed. If some remain, fail, with the reasons in the file refusals.
settle() {
    local verb entry body next
    while [ -s "$1" ]; do
        mv "$1" tried
        while read -r verb entry body; do
            if on_trial take "$verb" "$entry" "$body"; then next=plan; else next=$1; fi
            printf '%s\n' "$verb $entry $body" >>"$next"
        done <tried >refusals
        [ "$(wc -l <refusals)" -lt "$(wc -l <tried)" ] || return
    done
}

# Print the entries that may keep others from changing one at a time: those that join services whose protocol changes, those whose
# subsets are all replaced, and those that use the subsets of a resolver that must go.
suspects() {
    local service
    sed -n -E 's#.*chain "([^"]*)" uses inconsistent protocols.*#service-router/\1 service-splitter/\1 service-resolver/\1#p' refusals
    sed -n -E 's#^Cannot write (service-(router|splitter)/[^:]*): .* does not have a subset named.*#\1#p' refusals
    sed -n -E 's#^Cannot [a-z]* service-resolver/.* service "([^"]*)" does not have a subset named.*#\1#p' refusals |
        while read -r service; do
            jq --raw-input --raw-output --arg service "$service" '
                capture("^write (?<entry>service-(router|splitter|resolver)/[^ ]+) (?<body>.*)")
                | select(.body | fromjson | any(..; . == $service)).entry' declared | sort -r
        done
}

# Delete the first suspect that the stack declares, and write it after all other steps. Fail if none is left.
put_off_suspect() {
    local entry step
    for entry in $(suspects); do
        step=$(grep -F "write $entry " declared) && ! grep -qF "write $entry " later || continue
        printf '%s\n' "$step" >>later
        { echo "delete $entry"; grep -vF "write $entry " steps; } >rest
        mv rest steps
        return
    done
    return 1
}

# The stack wins: delete one entry of a team for a service that Consul's refusals name. Fail if none is left.
evict_team_entry() {
    local kind entry
    for kind in router splitter resolver intentions defaults; do
        [ "$kind" != intentions ] || grep -q 'L7 intentions' refusals || continue
        for entry in $(sort teams names names evicted | uniq -u | grep "^service-$kind/"); do
            grep -qF -e "/${entry#*/}:" -e "\"${entry#*/}\"" refusals && on_trial take delete "$entry" >/dev/null || continue
            echo "$entry" >>evicted
            echo "delete $entry" >>plan
            return
        done
    done
    return 1
}

# Writes come first, so that a call which the old and the new intentions allow is never denied.
make_plan() {
    settle copies
    : >plan; : >later; : >evicted
    { cat declared; sort names names own | uniq -u | sed 's/^/delete /'; } >steps
    until settle steps; do put_off_suspect || evict_team_entry || return; done
    until settle later; do evict_team_entry || return; done
}

refuse() {
    [ -e ../changed ] && echo "The config entries are refused after an attempt that may have changed some." ||
        printf '%s\n' "The config entries are refused." "None was changed."
    printf '%s\n' "$@"
    exit "$REFUSED"
}

# `apply_entries DIRECTORY`
apply_entries() {
    local taken verb entry body
    cd "$(mktemp -d "$1/XXXXXX")" && choose_management_token && read_entries || return 1
    [ -s names ] || [ -s own ] || return 0
    ! taken=$(sort names foreign | uniq -d | head -n 10 | grep .) ||
        refuse "Consul already has these entries, and this stack did not write them: $(one_line "$taken")" \
            "Remove them from the settings, or hand them over to the stack:" \
            "docs/how-to/addons/intentions.md, Entries of others"
    start_trial
    make_plan || refuse "$(head -n 4 refusals | cut -c 1-400)" \
        "Correct the settings intentions and configEntries, or the entry that Consul names"
    touch ../changed
    while read -r verb entry body; do take "$verb" "$entry" "$body" || return 1; done <plan
}

main() {
    work=$(mktemp -d) || return
    trap 'rm -r "$work"' EXIT
    retry "$STEP_TIMEOUT" "The config entries are not in place" apply_entries "$work"
}

main
