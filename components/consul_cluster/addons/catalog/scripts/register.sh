# Command of the sidecar outside the mesh: keep this pod registered with a client until it ends. Steps and reasons: catalog/README.md.
#   $1, $2, $3  health.jq, annotations.jq and definition.jq
#   SERVICE, PORT  the pod's ServiceAccount and annotation
#   CLIENT_URL  a name and the port of the clients. sidecar.sh has further variables
set -u
. library.sh
. ../sidecar.sh

health=$1 annotations=$2 definition=$3
# The sidecar looks for copies of its instance up to this round, for 2 minutes: a client whose container restarts brings its copy back.
settled_after=6
round_seconds=30
# How long a change may take. A client makes one at a time, and sidecars that left a busy client would only slow down the others.
change_seconds=45

# The instance is `absent` from the client, `registered` there, or `renewed`: registered again because its checks had no result.
state=absent
# The pod is `running`, `stopping` after the preStop hook, or `stopped` after the application's end.
pod=running
# The client's node, and the rounds that the instance has been there. The clients that have failed in a row, and how many calls.
node='' rounds=0 failed='' failures=0
# What the checks say (health.jq), and the status with which the next registration starts.
verdict='' maintenance='' status=critical
# The process of the blocking query, and the hash that it waits with.
watching='' hash=''
# The time from which the first client has known a leader in each round, while the instance is at another one.
first_is_back_at=''

# Sort addresses in an order of this instance's own. A new address changes the first one of few instances (rendezvous hashing).
rank() (
    folder=$(mktemp -d -p .) && cd "$folder" || exit
    while read -r address; do echo "$instance $address" >"$address"; done
    sha256sum -- * | sort | cut -c 67-
    cd .. && rm -r "$folder"
)

fetch_clients() { fetch_config && rank <addresses >ranked && mv ranked clients; }

# Take the first client that has not failed, or else start over.
next_client() {
    local address
    failed="$failed $client" state=absent first_is_back_at=''
    while read -r address; do among "$address" "$failed" || { client=$address; return; }; done <clients
    failed=''
    read -r client <clients
}

# Go back to the first client once it has known a leader for a whole round, so that all clients have about as many instances.
# A client that was cut off can have delayed writes, which would overwrite the new status. It also keeps its failed checks.
return_to_first_client() {
    local first back_at="$first_is_back_at"
    read -r first <clients
    first_is_back_at=''
    [ "$first" != "$client" ] && (client=$first; call_client GET status/leader --max-time 2) && grep -q : answer || return
    first_is_back_at=${back_at:-$(now)}
    [ $(($(now) - first_is_back_at)) -ge "$round_seconds" ] || return
    client=$first state=absent first_is_back_at=''
    call_client PUT "agent/service/deregister/$instance" || true
}

# Print curl's options for further rounds, until the configuration is due, if there is nothing else to do: most of a round's cost
# is the start of curl. They end when the instance becomes unhealthy. $1 is the path of the blocking queries.
further_rounds() {
    local next="next\nconfig options\nfail\nurl $CLIENT_URL/v1"
    [ "$rounds" -gt "$settled_after" ] && [ "$verdict/$maintenance" = passing/ ] && [ "$client" = "$(head -n 1 clients)" ] || return 0
    for _ in $(seq $(((fetched_at + config_seconds - $(now)) / round_seconds))); do
        printf '%b\n' "$next/agent/health/service/id/$instance"
        printf '%b\n' "$next/agent/check/pass/$instance:sidecar" 'request PUT' "max-time $change_seconds" "$next/$1"
    done
}

# Wait until the client loses the instance, or a signal arrives, for a time that grows with each round. Fail if the client does not
# answer. One curl makes several blocking queries, because a client that hangs is noticed only when a query is overdue.
watch_instance() {
    local seconds each=5 connection=keep-alive known="$hash" queries ended
    case $rounds in 0) seconds=1 ;; 1) seconds=4 ;; 2) seconds=15 ;; *) seconds=$round_seconds ;; esac
    # A single address may lead to another client at any time. Only a new connection shows that.
    [ "$(wc -l <clients)" -gt 1 ] || each=1 connection=close
    [ "$each" -le "$seconds" ] || each=$seconds
    queries="agent/service/$instance?hash=$hash&wait=${each}s&query=[1-$((seconds / each))]"
    { [ "$connection" = close ] || further_rounds "$queries"; } >further
    become_curl "$queries" --fail --fail-early --header "Connection: $connection" --dump-header headers --config further >/dev/null &
    watching=$!
    [ "$pod" = running ] || stop_watching
    wait "$watching" 2>/dev/null
    ended=$? watching=''
    # With 22, the client has refused the query, and the next look says why. Codes above 128 are signals.
    case $ended in 0 | 1[2-9]?) ;; 22) pause 0.2 ;; *) no_answer; return 1 ;; esac
    hash=$(sed -n 's/^X-Consul-Contenthash: \([0-9a-f]*\).*/\1/p' headers | tail -n 1)
    hash=${hash:-$known}
    # If the hash has changed, the queries have returned at once. Pause, so that the loop does not spin.
    [ "$hash" = "${known:-none}" ] || [ "$pod" != running ] || pause 1
}

stop_watching() { [ -z "$watching" ] || kill -KILL "$watching" 2>/dev/null; }

# `judge NODE`: write what the checks in the file `answer` say into the file `judged`, and set its variables. Fail without checks.
judge() {
    jq --raw-output --arg node "$1" "$health" answer >judged && [ -s judged ] && { read -r _; read -r verdict; read -r maintenance; } <judged
}

# Ask the client about the instance.
look() {
    local found_at
    call_client GET "agent/health/service/id/$instance"
    case $code in 200 | 429 | 503) ;; *) return 1 ;; esac
    # jq would be the most costly part of an idle sidecar.
    [ "$(cat answer)" != "$(cat looked)" ] || return 0
    judge '' && cat answer >looked && read -r found_at <judged || return
    [ "$node" = "$found_at" ] || node=$found_at rounds=0
}

# Take the status and the maintenance that the last client has told the catalog. The last look may be 30 s old.
resume_from_catalog() {
    call_client GET "health/checks/$SERVICE?stale&filter=ServiceID==%22$instance%22" --max-time 2 && [ "$(cat answer)" != '[]' ] &&
        judge "$node" && status=${verdict:-$status}
}

send_definition() {
    jq --arg id "$instance" --arg status "$status" --arg maintenance "$maintenance" "$definition" pod.json >sent
    call_client PUT "agent/service/register?replace-existing-checks" --data @sent --max-time "$change_seconds" &&
        rounds=0 && : >looked && look
}

# `register STATE`
register() {
    [ "$PORT" ] || { echo "the pod needs the annotation consul-cluster/port" >answer; return 1; }
    [ -s pod.json ] || jq --null-input --argjson interval 2 "$annotations" >pod.json 2>answer || return
    [ -s header ] || log_in || return
    [ ! -s service ] || read -r SERVICE <service
    resume_from_catalog
    send_definition || return
    # After a crash, a client reports each check as critical until it has run it. Only a new registration can set the status.
    [ "$status/$verdict" != passing/ ] || { call_client PUT "agent/service/deregister/$instance" && send_definition; } || return
    state=$1
}

# The catalog gets the output of a check up to 5 minutes late, so the log has it too.
report() {
    local where="$instance is an instance of $SERVICE at $node"
    case $verdict/$maintenance in
    passing/) say "$where: passing" ;;
    /) say "$where: not checked yet" ;;
    "$verdict/") say "$where: $verdict:" "$(sed -n 4p judged)" ;;
    *) say "$where: in maintenance:" "$maintenance" ;;
    esac
}

# Delete the instance from every client but $node, once the catalog has it there. A client that is away cannot delete it from the
# catalog, and one that runs would add it again, so tell both.
remove_copies() {
    local copy
    call_client GET "catalog/service/$SERVICE?filter=ServiceID==%22$instance%22" || return
    # jq would be the most costly part of a move.
    [ -z "$node" ] || [ "$(grep -o '"ServiceID"' answer | wc -l)" -gt 1 ] || return 0
    for copy in $(jq --raw-output --arg node "$node" 'select($node == "" or any(.Node == $node))[]
        | select(.Node != $node) | "\(.Node)/\(.Address)"' answer); do
        remove_from_catalog "${copy%/*}" "$instance" || return
        (client=${copy#*/}; call_client PUT "agent/service/deregister/$instance") || true
    done
}

ensure_registered() {
    [ "$state" = absent ] || look || { [ "$code" = 404 ] && state=absent; } || return
    case $state in
    absent) register registered ;;
    # A passing instance has no result if the client has restarted between two calls.
    registered) [ "$status/$verdict" != passing/ ] || register renewed ;;
    # With discard_check_output, a failed check has none either, so do not renew twice in a row.
    renewed) [ "$rounds" -lt 2 ] || state=registered ;;
    esac
}

make_round() {
    ensure_registered || return
    status=${verdict:-critical}
    report
    call_client PUT "agent/check/pass/$instance:sidecar" --max-time "$change_seconds" || return
    [ "$rounds" -gt "$settled_after" ] || remove_copies
    failures=0 failed=''
    [ "$pod" != running ] || ! return_to_first_client || return 0
    watch_instance && rounds=$((rounds + 1))
}

recover() {
    say "Cannot register $SERVICE, trying again: $(cat answer)"
    failures=$((failures + 1))
    # Most often, one client restarts, and all its sidecars are here at once.
    if [ "$failures" -gt 1 ] && config_is_due 10; then fetch_clients & fi
    forget_unknown_token
    next_client
    # Try other clients at once, and then slow down.
    [ "$failures" -lt 3 ] || back_off $((2 + failures / 10)) 8
}

deregister() {
    node=''
    call_client PUT "agent/service/deregister/$instance"
    [ "$code" != 000 ] && remove_copies && say "$instance is deregistered"
}

# `insist WHAT COMMAND…`: try one client after the other while the application runs, and three more after its end.
insist() {
    local what="$1" tries=3
    shift
    until "$@"; do
        say "Cannot $what: $(cat answer)"
        if [ "$pod" = stopped ]; then tries=$((tries - 1)); else pause 0.2; fi
        [ "$tries" -gt 0 ] && [ "$code" != 403 ] || return
        next_client
    done
}

main() {
    local pid step=2
    umask 077
    # The preStop hook sends USR1 while the application still answers. Kubernetes sends TERM when the application has ended.
    trap '[ "$pod" = stopped ] || pod=stopping; stop_watching' USR1
    trap 'pod=stopped; stop_watching' TERM
    read -r pid _ </proc/self/stat && echo "$pid" >pid
    touch header config
    until [ "$pod" != running ] || [ -s clients ] || fetch_clients; do back_off $((step += 1)) 4; done
    fetched_at=$(now)
    [ ! -e clients ] || next_client
    while [ "$pod" = running ]; do
        if [ "$state" != absent ] && config_is_due "$config_seconds"; then fetch_clients; fi
        make_round || recover
    done
    [ ! -e sent ] || insist "deregister $instance" deregister
    [ ! -s header ] || insist "log out" call_client POST acl/logout
    : >header
    until [ "$pod" = stopped ]; do pause 1; done
}

main
