# Keep the instances of one node in the catalog equal to the annotated Services and the external services: README.md, Services.
#   NODE, GUARD  the node, and the entry of the key-value store that every transaction changes
#   NAMESPACES  those of the Services; may be empty
#   EXTERNAL  the external instances, as a JSON list
#   RESERVED_NAMES  the pattern of the names that Consul uses
#   OWNERS  a word NAMESPACE/NAME for each owner of a reserved name, and /NAME for each external service
#   SUFFIX  `true` if a Service's name gets its namespace as a suffix
#   KEY_PATTERN  matches the key of a Service, NAMESPACE.NAME. The key `external` stands for all other entries of the node.
#   MERGED_LOOKUP  the service to look up for the alert about a name in several namespaces
#   ACCOUNT_DIR, KUBERNETES_SERVICE_HOST, KUBERNETES_SERVICE_PORT  the token, the CA and the address for Kubernetes' API
#   TIMEOUT  the seconds between two audits, and of a watch
#   WORK  a directory. It has the file problems, and a file TASK.ok for each task that works.
# The arguments are programs for jq: the functions of owners.jq, instances.jq, transactions.jq and audit.jq.
set -u
. library.sh

FUNCTIONS=$1
INSTANCES=$2
TRANSACTIONS=$3
AUDIT=$4
SERVICES=api/v1
SLICES=apis/discovery.k8s.io/v1
# How many keys a round takes, and how many of them may come from the backlog.
ROUND_KEYS=25
BACKLOG_KEYS=10
# The exit code of a round during which the other pod has written.
OVERTAKEN=3

# `enqueue QUEUE KEY`: a line wakes `work`. More lines than it reads would fill the pipe.
enqueue() { true >"$1/$2"; [ -e woken ] || { true >woken; echo; }; }

# `works TASK`: a round follows, because the task `rounds` waits for the others.
works() {
    [ ! -e "$1.ok" ] || return 0
    rm -f "$1.said"
    true >"$1.ok"
    echo "The task $1 works" >&2
    [ "$1" = rounds ] || enqueue backlog external
}

# `fails TASK`: log the beginning of the file TASK.error, unless it differs from the last message only in its numbers.
fails() {
    local said
    said=$(one_line "$(uniq "$1.error" | head -c 400)")
    rm -f "$1.ok"
    [ "$(echo "$said" | tr -d 0-9)" = "$(cat "$1.said" 2>/dev/null)" ] || printf '%s\n' "The task $1 fails, and tries again: $said" >&2
    echo "$said" | tr -d 0-9 >"$1.said"
    sleep 1
}

# `read_kubernetes [OPTION…] <LINES`: get each line `PATH [FILE]` with one curl.
read_kubernetes() {
    local host path file
    host=$(bracketed "$KUBERNETES_SERVICE_HOST"):$KUBERNETES_SERVICE_PORT
    {
        printf 'header = "Authorization: Bearer %s"\n' "$(cat "$ACCOUNT_DIR/token")"
        while read -r path file; do printf 'url = "%s"\noutput = "%s"\n' "https://$host/$path&pretty=false" "${file:--}"; done
    } | curl --config - --no-progress-meter --fail --noproxy '*' --connect-timeout 2 --max-time 10 --cacert "$ACCOUNT_DIR/ca.crt" "$@"
}

# `read_metadata [List] [OPTION…] <LINES`: get only the metadata of objects.
read_metadata() {
    local kind="PartialObjectMetadata$1"
    shift
    read_kubernetes --header "Accept: application/json;as=$kind;g=meta.k8s.io;v=v1" "$@"
}

# Put every annotated Service into the backlog, and every Service that was annotated. Fail if a namespace does not answer.
list_services() {
    local namespace lists key
    lists=$(for namespace in $NAMESPACES; do echo "$SERVICES/namespaces/$namespace/services?"; done | read_metadata List --retry 2)
    for key in $(pick "$lists" "$FUNCTIONS .items[]? | select(is_registered) | service_key"); do true >"known/$key"; done
    for key in known/*; do [ ! -e "$key" ] || enqueue backlog "${key#*/}"; done
    holds "$lists" --null-input '[inputs.kind] | length == (env.NAMESPACES | split(" ") | length)'
}

# `start_over API KIND`: write the version at which the watch begins into the file KIND.version, and catch up to it.
start_over() {
    local list
    list=$(echo "$1/$2?limit=1" | read_metadata List) && list_services && pick "$list" .metadata.resourceVersion >"$2.version"
}

# `watch_once API KIND`: enqueue the key of each event. If Kubernetes no longer has the version, the file becomes empty.
watch_once() {
    local seconds="$TIMEOUT" version key annotated
    [ -s "$2.version" ] || start_over "$@" || return
    # Only the end of a watch shows that it works.
    [ -e "$2.ok" ] || seconds=1
    echo "$1/$2?watch=true&allowWatchBookmarks=true&timeoutSeconds=$seconds&resourceVersion=$(cat "$2.version")" |
        read_metadata '' --no-buffer --max-time $((seconds + 5)) |
        jq --unbuffered --raw-output --arg kind "$2" "$FUNCTIONS"'.type as $type | .object | [.metadata.resourceVersion // "",
            (select(.metadata.namespace | IN(env.NAMESPACES | split(" ")[]))
                | if $kind == "services" then service_key, "\($type != "DELETED" and is_registered)" else slice_key end)] | join(" ")' |
        while read -r version key annotated; do
            [ "$annotated" != true ] || true >"known/$key"
            [ ! -f "known/$key" ] || { enqueue changed "$key"; [ "$annotated" != false ] || rm "known/$key"; }
            printf %s "$version" >"$2.version"
        done
}

# `follow API KIND`: a pipeline has only the exit code of its last command, so any message counts as a failure.
follow() {
    [ "$NAMESPACES" ] || { works "$2" 2>/dev/null; return; }
    while :; do
        if watch_once "$@" 2>"$2.error" && [ ! -s "$2.error" ]; then works "$2"; else fails "$2"; fi
        # The version is too old, or too new.
        ! grep -qE 'error: (410|504)' "$2.error" || true >"$2.version"
        sleep 0.1
    done
}

# Find what a restore, or somebody else, has changed in the catalog. jq runs only if one of its inputs has changed.
audit_once() {
    local sums key
    call 'internal/ui/nodes?stale' --connect-timeout 2 --max-time 30 --output nodes >/dev/null && sums=$(sha256sum nodes state) || return
    if [ "$sums" != "$(cat audited.sums)" ]; then
        jq --null-input "$FUNCTIONS $AUDIT" nodes state >audited && echo "$sums" >audited.sums || return
    fi
    for key in $(jq --raw-output '.unverified[]' audited); do enqueue backlog "$key"; done
    # Consul's metrics count the lookups of each name.
    ! holds "$(cat audited)" .merged || call "health/service/$MERGED_LOOKUP" >/dev/null
}

audit() {
    while :; do
        if audit_once 2>audit.error; then works audit; sleep "$TIMEOUT"; else fails audit; fi
    done
}

is_followed() { [ "$1" != external ] && among "${1%.*}" "$NAMESPACES"; }

# `read_services KEY…`: get each Service and its EndpointSlices into the folder answers. Print the keys that have both answers.
read_services() {
    local key
    rm -f answers/*
    for key; do
        is_followed "$key" || continue
        echo "$SERVICES/namespaces/${key%.*}/services?fieldSelector=metadata.name=${key#*.} answers/$key.service"
        echo "$SLICES/namespaces/${key%.*}/endpointslices?labelSelector=kubernetes.io/service-name=${key#*.} answers/$key.slices"
    done >paths
    true >answers/none
    [ ! -s paths ] || read_kubernetes --parallel --parallel-max 10 --max-time 5 <paths
    for key; do
        if is_followed "$key" && { [ ! -s "answers/$key.service" ] || [ ! -s "answers/$key.slices" ]; }; then
            true >"changed/$key"
        else
            printf '%s ' "$key"
        fi
    done
}

# `read_catalog KEYS`: print the services of these keys, and then their checks.
read_catalog() {
    local filter
    filter="ID+matches+%22^($(echo "$1" | sed 's/[.]/[.]/g; s/ /|/g'))[.]%22"
    ! among external "$1" || filter="$filter+or+ID+not+matches+%22^${KEY_PATTERN}[.]%22"
    request "$CONSUL_HTTP_ADDR/v1/catalog/node-services/$NODE?consistent&filter=$filter" \
        "$CONSUL_HTTP_ADDR/v1/health/node/$NODE?consistent&filter=$(echo "$filter" | sed s/ID/ServiceID/g)" \
        --globoff --fail-early --connect-timeout 2
}

# `transact <OPERATIONS`: the first operation is one on $GUARD. Keep the answer, which has its index, in the file guard.
transact() { call txn --request PUT --data-binary @/dev/fd/3 --connect-timeout 2 >answer && mv answer guard; }

# Send the transactions of the file plan. Consul changes the index of $GUARD only together with its content, such as its flags.
write_plan() {
    local line said result=0
    # `read` would need a system call for each byte.
    for line in $(seq 2 "$(wc -l <plan)"); do
        said=$(sed -n "${line}p" plan | jq --compact-output '(.Results[0].KV.ModifyIndex // 0) as $index
            | [{KV: {Verb: "cas", Key: env.GUARD, Index: $index, Flags: $index}}] + input' guard - | transact 2>&1) && continue
        case $said in *"index is stale"*) return "$OVERTAKEN" ;; esac
        printf '%s\n' "$said" >&2
        result=1
    done
    return "$result"
}

# `round KEY…`: $GUARD is read first, so what this pod writes is newer than all that the other pod has written.
round() {
    local keys
    transact <read-guard && keys=$(read_services "$@") && keys=${keys% } && [ "$keys" ] && read_catalog "$keys" >live &&
        jq --null-input --compact-output "$FUNCTIONS $INSTANCES" answers/* >wanted &&
        KEYS=$keys jq --null-input --compact-output "$FUNCTIONS $TRANSACTIONS" wanted live state >plan &&
        head -n 1 plan >next && mv next state && write_plan
}

# `give_way FILE…`: put back the keys that needed a write, and leave the next second to the other pod, which has the same work.
# The other keys are done: beside a busy Service, the backlog would otherwise never end.
give_way() {
    local file unwritten
    unwritten=$(jq --raw-output '[to_entries[] | select(.value.verified == false).key] | join(" ")' state)
    for file; do
        if among "${file#*/}" "$unwritten" && [ ! -e "changed/${file#*/}" ]; then true >"$file"; fi
    done
    sleep 1
}

# `settle FILE…`: take keys out of their queues for a round, and put them back if it does not succeed. Keys that fail must not
# stay at the head of the backlog.
settle() {
    local file keys=''
    rm "$@"
    for file; do among "${file#*/}" "$keys" || keys="$keys ${file#*/}"; done
    # shellcheck disable=SC2086 # A list of words.
    round $keys && return
    [ $? != "$OVERTAKEN" ] || { give_way "$@"; return; }
    for file; do true >"changed/${file#*/}"; done
    return 1
}

# Make rounds for all changed keys, and for a few of the backlog. Fail if a round has failed.
drain() {
    local file result=0
    set --
    for file in changed/* $(printf '%s\n' backlog/* | head -n "$BACKLOG_KEYS"); do
        [ ! -e "$file" ] || set -- "$@" "$file"
        [ $# -lt "$ROUND_KEYS" ] || { settle "$@" || result=1; set --; }
    done
    [ $# = 0 ] || settle "$@" || result=1
    return "$result"
}

report_problems() {
    jq --raw-output 'to_entries[] | select(.value.problem) | "\(.key | sub("[.]"; "/")): \(.value.problem)"' state >found
    sort found problems problems | uniq -u
    mv found problems
}

# `is_empty QUEUE`
is_empty() { set -- "$1"/*; [ ! -e "$1" ]; }

# The pod becomes ready only when the whole catalog is up to date, so the other tasks must have filled the backlog.
has_caught_up() { [ -e services.ok ] && [ -e endpointslices.ok ] && [ -e audit.ok ] && is_empty backlog; }

work() {
    local result
    while read -r _; do
        rm -f woken
        until is_empty changed && is_empty backlog; do
            drain 2>rounds.error
            result=$?
            report_problems
            if [ -s rounds.error ]; then fails rounds; elif [ "$result" = 0 ] && has_caught_up; then works rounds; fi
        done
    done
}

main() {
    cd "$WORK" && rm -f ./*.ok ./*.said ./*.version woken && mkdir -p known changed backlog answers || return
    true >problems; true >audited.sums
    jq --null-input '{}' >state
    jq --null-input '[{KV: {Verb: "get-or-empty", Key: env.GUARD}}]' >read-guard
    trap exit TERM
    { follow "$SERVICES" services & follow "$SLICES" endpointslices & audit; } | work &
    wait
}

main
