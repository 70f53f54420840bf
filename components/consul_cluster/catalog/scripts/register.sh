# Command of the sidecar: keep this pod registered with a client until the pod ends. Steps and reasons: catalog/README.md.
#   $1  the role: `service`; `mesh`, which also registers a proxy; or `gateway`, which is its own proxy
#   $2, $3, $4  health.jq, annotations.jq and definition.jq
#   $5, $6  envoy_files.jq and Envoy's bootstrap, except for a `service`
#   POD_NAME, POD_NAMESPACE, POD_UID, SERVICE, PORT  the pod, its ServiceAccount, and its annotation
#   CLIENT_URL  a name and the port of the clients
#   CONFIG_PATH, ACCOUNT_DIR  the ConfigMap with their addresses and CAs in Kubernetes' API, and the pod's access to it
#   CONFIG_DIR  the files of that ConfigMap: a gateway is in the cluster's namespace, and also has its token in a file
# Secrets are only in files of the working directory.
set -u
. library.sh

role=$1 health=$2 annotations=$3 definition=$4 envoy_files=${5-} bootstrap=${6-}
instance=$POD_NAME-${POD_UID%%-*}
proxy=$instance
[ "$role" != mesh ] || proxy=$instance-sidecar-proxy
# The sidecar looks for copies of its instance up to this round, for 2 minutes: a client whose container restarts brings its copy back.
settled_after=6
round_seconds=30 config_seconds=300
# How long a change may take. A client makes one at a time, and sidecars that left a busy client would only slow down the others.
change_seconds=45

# The client in use, its node, its last status code and answer about the instance, and the node that Envoy knows.
client='' node='' code='' looked='' envoy_node=''
# The clients that have failed in a row. The process of the blocking query, and the hash that it waits with.
failed='' watching='' hash=''
# What the client has: the instance, with a status and a reason for maintenance, and whether the pod is `stopping`.
registered='' status=critical maintenance='' stopping=''
# `soon` after the preStop hook, `now` after the application's end. The process until whose end a stopping pod takes calls.
ending='' still_open=''
# What the checks say: health.jq.
found_at='' verdict='' reasons=''
# The last answer of the catalog for which there was nothing to remove.
without_copies=''
rounds=0 failures=0 fetched_at=0 logged_in_at=0 said='' renewed=''

# `say MESSAGE [DETAILS]`: print both, unless the last line differs only in the numbers of its details, such as a port or a time.
say() {
    local gist="$1${2:+$(echo "$2" | tr -d 0-9)}"
    [ "$gist" = "$said" ] || echo "$*"
    said=$gist
}

# Sort addresses in an order of this instance's own. A new address changes the first one of few instances (rendezvous hashing).
rank() (
    folder=$(mktemp -d -p .) && cd "$folder" || exit
    while read -r address; do echo "$instance $address" >"$address"; done
    sha256sum -- * | sort | cut -c 67-
    cd .. && rm -r "$folder"
)

# Write the CA certificates and the clients' addresses into the files ca.pem and clients.
fetch_config() {
    local config
    if [ "$role" = gateway ]; then
        config=$(jq --null-input --rawfile ca.pem "$CONFIG_DIR/ca.pem" --rawfile clients "$CONFIG_DIR/clients" '{data: $ARGS.named}')
    else
        config=$(call_kubernetes "$CONFIG_PATH" 2>&1)
    fi || { say "Cannot read ${CONFIG_PATH-} from Kubernetes: ${config% after *}"; return 1; }
    [ "$config" != "$(cat config)" ] || return 0
    pick "$config" --join-output '.data["ca.pem"]' >new && mv new ca.pem &&
        pick "$config" --join-output .data.clients | rank >new && mv new clients && printf %s "$config" >config
}

# `config_is_due SECONDS`: succeed, and note the time, if the configuration was last fetched so long ago.
config_is_due() { [ $(($(now) - fetched_at)) -ge "$1" ] && fetched_at=$(now); }

# Take the first client that has not failed, or else start over.
next_client() {
    local address
    failed="$failed $client" registered=''
    while read -r address; do among "$address" "$failed" || { client=$address; return; }; done <clients
    failed=''
    read -r client <clients
}

# Go back to the first client once it knows a leader, so that all clients have about as many instances.
return_to_first_client() {
    local first
    read -r first <clients
    [ "$first" != "$client" ] && (client=$first; call_client GET status/leader --max-time 2) && grep -q : answer || return
    client=$first registered=''
}

# `become_curl PATH [OPTION…]`: for a subshell. Write the answer into the file `answer`, and print its status code.
become_curl() {
    local path="$1"
    shift
    printf '%s\n' silent show-error http1.1 'noproxy *' 'connect-timeout 2' 'max-time 15' 'cacert ca.pem' 'header @header' \
        "connect-to \"::$(bracketed "$client"):\"" 'output answer' 'write-out %{http_code}' >options
    exec curl --config options "$CLIENT_URL/v1/$path" "$@" 2>error
}

no_answer() { code=000; sed "s/ after .*//; s/$client/a Consul client at/; q" error >answer; }

# `call_client METHOD PATH [OPTION…]`: set $code, and write the answer or the error into the file `answer`.
call_client() {
    local method="$1" path="$2"
    shift 2
    code=$(become_curl "$path" --request "$method" "$@") || no_answer
    [ "$code" = 200 ]
}

# Print curl's options for further rounds, until the configuration is due, if there is nothing else to do: most of a round's cost
# is the start of curl. They end when the instance becomes unhealthy. $1 is the path of the blocking queries.
further_rounds() {
    local next="next\nconfig options\nfail\nurl $CLIENT_URL/v1"
    [ "$rounds" -gt "$settled_after" ] && [ "$verdict/$maintenance" = passing/ ] && [ "$client" = "$(head -n 1 clients)" ] || return 0
    for _ in $(seq $(((fetched_at + config_seconds - $(now)) / round_seconds))); do
        ! takes_calls || printf '%b\n' "$next/agent/health/service/id/$instance"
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
    [ "$ending" = "$stopping" ] || stop_watching
    wait "$watching" 2>/dev/null
    ended=$? watching=''
    # With 22, the client has refused the query, and the next look says why. Codes above 128 are signals.
    case $ended in 0 | 1[2-9]?) ;; 22) pause 0.2 ;; *) no_answer; return 1 ;; esac
    hash=$(sed -n 's/^X-Consul-Contenthash: \([0-9a-f]*\).*/\1/p' headers | tail -n 1)
    hash=${hash:-$known}
    # If the hash has changed, the queries have returned at once. Pause, so that the loop does not spin.
    [ "$hash" = "${known:-none}" ] || [ "$ending" != "$stopping" ] || pause 1
}

stop_watching() { [ -z "$watching" ] || kill -KILL "$watching" 2>/dev/null; }

# A ServiceAccount in serviceLogins has an auth method of its own. The others use that of their namespace.
log_in() {
    local method
    logged_in_at=$(now)
    [ "$role" != gateway ] || { echo "X-Consul-Token: $(cat "$CONSUL_HTTP_TOKEN_FILE")" >header; return; }
    for method in "${POD_NAMESPACE}_" "${POD_NAMESPACE}_$SERVICE"; do
        jq --raw-input --arg method "$method" '{AuthMethod: $method, BearerToken: ., Meta: {pod: env.POD_NAME}}' "$ACCOUNT_DIR/token" >sent
        if call_client POST acl/login --data @sent; then
            jq --raw-output '"X-Consul-Token: \(.SecretID)"' answer >header
            # The ServiceAccount's annotation consul.hashicorp.com/service-name gives the token another name.
            jq --raw-output '.ServiceIdentities[0].ServiceName // env.SERVICE' answer >service
            # A new token takes a moment to reach all servers.
            sleep 0.3
            return
        fi
        ! grep -q "ACL support disabled" answer || return 0
        [ "$code" = 403 ] || return
    done
    echo "the ServiceAccount may not log in: add $POD_NAMESPACE/$SERVICE to the setting serviceLogins" >answer
    return 1
}

# `judge NODE`: set $found_at, $verdict, $maintenance and $reasons from the checks in the file `answer`. Fail if there are none.
judge() {
    jq --raw-output --arg node "$1" "$health" answer >judged && [ -s judged ] &&
        { read -r found_at; read -r verdict; read -r maintenance; read -r reasons; } <judged
}

# Ask the client about the instance.
look() {
    local answer
    call_client GET "agent/health/service/id/$instance"
    case $code in 200 | 429 | 503) answer=$(cat answer) ;; *) return 1 ;; esac
    # jq would be the most costly part of an idle sidecar.
    [ "$answer" != "$looked" ] || return 0
    judge '' || return
    looked=$answer
    [ "$node" = "$found_at" ] || node=$found_at rounds=0
}

# Take the status and the maintenance that the last client has told the catalog. The last look may be 30 s old.
resume_from_catalog() {
    call_client GET "health/checks/$SERVICE?stale&filter=ServiceID==%22$instance%22" --max-time 2 && [ "$(cat answer)" != '[]' ] &&
        judge "$node" && status=${verdict:-$status}
}

send_definition() {
    jq --arg role "$role" --arg id "$instance" --arg status "$status" --arg stopping "$stopping" --arg maintenance "$maintenance" \
        "$definition" pod.json >sent
    # On a busy node, jq takes seconds. They are a part of this wait, or the application could end before its instance closes.
    [ -z "$still_open" ] || { wait "$still_open"; still_open=''; }
    call_client PUT "agent/service/register?replace-existing-checks" --data @sent --max-time "$change_seconds" &&
        rounds=0 envoy_node='' looked='' && look
}

register() {
    [ "$role" != service ] || [ "$PORT" ] || { echo "the pod needs the annotation consul-cluster/port" >answer; return 1; }
    [ -s pod.json ] || jq --null-input --arg role "$role" "$annotations" >pod.json 2>answer || return
    [ -s header ] || log_in || return
    [ ! -s service ] || read -r SERVICE <service
    [ "$stopping" ] || resume_from_catalog
    send_definition || return
    # After a crash, a client reports each check as critical until it has run it. Only a new registration can set the status.
    [ "$status/$verdict" != passing/ ] || { call_client PUT "agent/service/deregister/$instance" && send_definition; } || return
    registered=yes
}

takes_calls() { [ -z "$stopping" ] && { [ "$role" = gateway ] || [ "$PORT" ]; }; }

# The catalog gets the output of a check up to 5 minutes late, so the log has it too.
report() {
    local state="${verdict:+$verdict:}" details="$reasons"
    [ "$verdict" != passing ] || state=passing details=''
    [ -z "$maintenance" ] || state="in maintenance:" details=$maintenance
    takes_calls || state="it takes no calls" details=''
    say "$instance is an instance of $SERVICE at $node: ${state:-not checked yet}" "$details"
}

# `publish FILE`: write one of Envoy's files at once. Envoy notices a file that is moved.
publish() {
    jq --null-input --arg file "$1" --arg proxy "$proxy" --argjson template "$bootstrap" --rawfile ca ca.pem --rawfile header header \
        "$envoy_files" pod.json answer >next && mv next "$1.yaml"
}

# Tell Envoy which CAs to trust, which client has its registration, and its token: mesh/README.md.
write_envoy_files() {
    [ ca.yaml -nt ca.pem ] || publish ca
    [ "$envoy_node" != "$node" ] || return 0
    # Give the client time to collect a new proxy's configuration. A running Envoy would delete the listeners that a partial one lacks.
    # That of a gateway has more parts, which arrive one after the other.
    [ ! -e envoy.yaml ] || if [ "$role" = gateway ]; then pause 3; else pause 1; fi
    # $client may be the address of several clients. The filter leaves out the node's services.
    call_client GET "catalog/node/$node?stale&filter=ID==%22%22" && holds "$(cat answer)" '.Node != null' || return 0
    publish xds && publish client && publish envoy && envoy_node=$node
}

# Delete the instance from every client but $node, once the catalog has it there. A client that is away cannot delete it from the
# catalog, and one that runs would add it again, so tell both.
remove_copies() {
    local copies copy id
    call_client GET "catalog/service/$SERVICE${proxy#"$instance"}?filter=ServiceID==%22$proxy%22" || return
    # jq would be the most costly part of a move.
    [ "$node/$(cat answer)" != "$without_copies" ] || return 0
    copies=$(jq --raw-output --arg node "$node" 'select($node == "" or any(.Node == $node))[]
        | select(.Node != $node) | "\(.Node)/\(.Address)"' answer)
    [ "$copies" ] || without_copies=$node/$(cat answer)
    for copy in $copies; do
        for id in $(printf '%s\n' "$instance" "$proxy" | uniq); do
            call_client PUT catalog/deregister --data "{\"Node\": \"${copy%/*}\", \"ServiceID\": \"$id\"}" ||
                grep -q "Unknown service" answer || return
        done
        (client=${copy#*/}; call_client PUT "agent/service/deregister/$instance") || true
    done
}

stay_registered() {
    if [ "$registered" ] && ! look; then
        [ "$code" = 404 ] || return 1
        registered=''
    elif [ "$registered" ] && [ "$status/$verdict/$renewed" = passing// ]; then
        # The client has restarted between two calls. Not twice in a row: with discard_check_output, a failed check looks the same.
        registered='' renewed=yes
    elif [ "$rounds" -ge 2 ]; then
        renewed=''
    fi
    [ "$registered" ] || register || return
    status=${verdict:-critical}
    report
    [ "$role" = service ] || write_envoy_files
    call_client PUT "agent/check/pass/$instance:sidecar" --max-time "$change_seconds" || return
    [ "$rounds" -gt "$settled_after" ] || remove_copies
    failures=0 failed=''
    # Not in the first seconds after a move: the first client may answer, and yet refuse the instance.
    [ "$rounds" -lt 2 ] || [ "$ending" ] || ! return_to_first_client || return 0
    watch_instance || return
    [ "$role" != service ] && [ "$envoy_node" != "$node" ] || rounds=$((rounds + 1))
}

recover() {
    say "Cannot register $SERVICE, trying again: $(cat answer)"
    failures=$((failures + 1))
    # Most often, one client restarts, and all its sidecars are here at once.
    if [ "$failures" -gt 1 ] && config_is_due 10; then fetch_config & fi
    # Log in again if the token is unknown and older than 10 s: it was revoked, or a restore removed it.
    ! grep -q "ACL not found" answer || [ $(($(now) - logged_in_at)) -lt 10 ] || : >header
    next_client
    # Try other clients at once, and then slow down.
    [ "$failures" -lt 3 ] || pause $((failures < 60 ? 1 : 5))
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
        if [ "$ending" = now ]; then tries=$((tries - 1)); else pause 0.2; fi
        [ "$tries" -gt 0 ] && [ "$code" != 403 ] || return
        next_client
    done
}

main() {
    local pid
    umask 077
    # The preStop hook sends USR1 while the application still answers. Kubernetes sends TERM when the application has ended.
    trap 'ending=${ending:-soon}; stop_watching' USR1
    trap 'ending=now; stop_watching' TERM
    read -r pid _ </proc/self/stat && echo "$pid" >pid
    touch header config
    until [ "$ending" ] || [ -s clients ] || fetch_config; do pause 2; done
    fetched_at=$(now)
    [ ! -e clients ] || next_client
    # Until the application has ended, Envoy needs its registration to learn where its upstreams are.
    while [ -z "$ending" ] || { [ "$role/$ending" = mesh/soon ] && [ -e sent ]; }; do
        # In the mesh, callers get more time to learn of the pod that replaces this one: _STILL_OPEN_SECONDS in envoy.py.
        [ "$ending" = "$stopping" ] || { stopping=$ending registered=''; sleep 2 & still_open=$!; }
        if [ "$registered" ] && config_is_due "$config_seconds"; then fetch_config; fi
        stay_registered || recover
    done
    [ ! -e sent ] || insist "deregister $instance" deregister
    [ ! -s header ] || [ "$role" = gateway ] || insist "log out" call_client POST acl/logout
    : >header
    until [ "$ending" = now ]; do pause 1; done
}

main
