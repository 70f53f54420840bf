# Command of the sidecar: keep this pod registered with a client until the pod ends. Steps and reasons: catalog/README.md.
#   $1  the role: `service`; `mesh`, which also registers a proxy; or `gateway`, which is its own proxy
#   $2, $3  annotations.jq and definition.jq
#   $4, $5  envoy_files.jq and Envoy's bootstrap, except for a `service`
#   POD_NAME, POD_NAMESPACE, POD_UID, SERVICE, PORT  the pod, its ServiceAccount, and its annotation
#   CLIENT_URL  a name and the port of the clients
#   CONFIG_PATH, ACCOUNT_DIR  the ConfigMap with their addresses and CAs in Kubernetes' API, and the pod's access to it
#   CONFIG_DIR  the files of that ConfigMap: a gateway is in the cluster's namespace, and also has its token in a file
# Secrets are only in files of the working directory.
set -u
. library.sh

role=$1 annotations=$2 definition=$3 envoy_files=${4-} bootstrap=${5-}
instance=$POD_NAME-${POD_UID%%-*}
proxy=$instance
[ "$role" != mesh ] || proxy=$instance-sidecar-proxy

# The client in use, its node, its last status code and answer about the instance, and the node that Envoy knows.
client='' node='' code='' looked='' envoy_node=''
# What the client has: the instance, with a status, and whether the registration says that the pod is `stopping`.
registered='' status=critical stopping=''
# `soon` after the preStop hook, `now` after the application's end.
ending=''
rounds=0 failures=0 fetched_at=0 logged_in_at=0 said=''

# `say MESSAGE [DETAILS]`: print both, unless the last line differs only in the numbers of its details, such as a port or a time.
say() {
    local gist="$1${2:+$(echo "$2" | tr -d 0-9)}"
    [ "$gist" = "$said" ] || echo "$*"
    said=$gist
}

# Write the CA certificates and the clients' addresses into the files ca.pem and clients.
fetch_config() {
    local config file
    [ "$role" = gateway ] || config=$(call_kubernetes "$CONFIG_PATH" 2>&1) ||
        { say "Cannot read $CONFIG_PATH from Kubernetes: ${config% after *}"; return 1; }
    for file in ca.pem clients; do
        if [ "$role" = gateway ]; then cat "$CONFIG_DIR/$file"; else pick "$config" --join-output ".data[\"$file\"]"; fi >new &&
            mv new "$file"
    done
}

# `refresh SECONDS`: fetch the configuration in the background, if the last time was so long ago.
refresh() { [ $(($(now) - fetched_at)) -lt "$1" ] || { fetched_at=$(now); fetch_config & }; }

next_client() {
    client=$(grep -vxF "${client:-none}" clients | shuf -n 1 | grep . || echo "$client") registered=''
}

# `call_client METHOD PATH [OPTION…]`: set $code, and write the answer or the error into the file `answer`.
call_client() {
    local method="$1" path="$2"
    shift 2
    code=$(curl --silent --show-error --noproxy '*' --connect-timeout 2 --max-time 15 --cacert ca.pem --header @header \
        --connect-to "::$(bracketed "$client"):" --output answer --write-out '%{http_code}' --request "$method" "$@" \
        "$CLIENT_URL/v1/$path" 2>error) || { code=000; sed "s/ after .*//; s/$client/a Consul client at/; q" error >answer; }
    [ "$code" = 200 ]
}

# A ServiceAccount in serviceLogins has an auth method of its own. The others use that of their namespace.
log_in() {
    local method
    logged_in_at=$(now)
    [ "$role" != gateway ] || { echo "X-Consul-Token: $(cat "$CONSUL_HTTP_TOKEN_FILE")" >header; return; }
    for method in "${POD_NAMESPACE}_" "${POD_NAMESPACE}_$SERVICE"; do
        jq --raw-input --arg method "$method" '{AuthMethod: $method, BearerToken: ., Meta: {pod: env.POD_NAME}}' "$ACCOUNT_DIR/token" >sent
        if call_client POST acl/login --data @sent; then
            jq --raw-output '"X-Consul-Token: \(.SecretID)"' answer >header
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

register() {
    [ "$role" != service ] || [ "$PORT" ] || { echo "the pod needs the annotation consul-cluster/port" >answer; return 1; }
    jq --null-input "$annotations" >pod.json 2>answer || return
    [ -s header ] || log_in || return
    jq --arg role "$role" --arg id "$instance" --arg status "$status" --arg stopping "$stopping" "$definition" pod.json >sent
    call_client PUT agent/service/register --data @sent && registered=yes rounds=0 envoy_node='' looked=''
}

# Ask the client about the instance. Another client starts with this status, so a healthy instance stays healthy.
look() {
    local answer found reason state
    call_client GET "agent/health/service/id/$instance"
    case $code in 200 | 429 | 503) answer=$(cat answer) ;; *) return 1 ;; esac
    # jq would be the most costly part of an idle sidecar.
    [ "$answer" != "$looked" ] || return 0
    found=$(jq --raw-output '.Checks
        | "\(last.Node) \(map(.Output[:190] | select(. != "") | gsub("\\s+"; " ")) | join(" "))"' answer) || return
    looked=$answer reason=${found#* }
    # After a restart, a client reports each check as critical until it has run it. Only a new registration can set the status.
    # Not twice in a row: with discard_check_output, a check that has failed looks the same.
    if [ "$status$stopping/$code/$reason" = passing/503/ ] && [ "$rounds" -ge 5 ]; then
        call_client PUT "agent/service/deregister/$instance" && code=404
        return 1
    fi
    [ "$node" = "${found%% *}" ] || node=${found%% *} rounds=0
    case $code in 200) status=passing ;; 429) status=warning ;; 503) status=critical ;; esac
    # The catalog gets the output of a check up to 5 minutes late.
    if [ "$code" = 200 ]; then
        state=passing reason=''
    elif [ "$stopping" ] || { [ "$role" != gateway ] && [ -z "$PORT" ]; }; then
        state="it takes no calls" reason=''
    else
        state=${reason:+$status:}
    fi
    say "$instance is an instance of $SERVICE at $node: ${state:-not checked yet}" "$reason"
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
    # Give the client time to collect a new proxy's configuration. Envoy would delete the listeners that a partial one lacks.
    pause 1
    # $client may be the address of several clients. The filter leaves out the node's services.
    call_client GET "catalog/node/$node?stale&filter=ID==%22%22" && holds "$(cat answer)" '.Node != null' || return 0
    publish xds && publish client && publish envoy && envoy_node=$node
}

# Delete the instance from every client but $node, once the catalog has it there. A client that is away cannot delete it from the
# catalog, and one that runs would add it again, so tell both.
remove_copies() {
    local copies copy id
    call_client GET "catalog/service/$SERVICE${proxy#"$instance"}?filter=ServiceID==%22$proxy%22" || return
    copies=$(jq --raw-output --arg node "$node" 'select($node == "" or any(.Node == $node))[]
        | select(.Node != $node) | "\(.Node)/\(.Address)"' answer)
    for copy in $copies; do
        for id in $(printf '%s\n' "$instance" "$proxy" | uniq); do
            call_client PUT catalog/deregister --data "$(jq --null-input --arg Node "${copy%/*}" --arg ServiceID "$id" '$ARGS.named')" ||
                grep -q "Unknown service" answer || return
        done
        (client=${copy#*/}; call_client PUT "agent/service/deregister/$instance") || true
    done
}

stay_registered() {
    if [ "$registered" ] && ! look; then
        [ "$code" = 404 ] || return 1
        registered=''
    fi
    [ "$registered" ] || { register && look; } || return
    [ "$role" = service ] || write_envoy_files
    if [ $((rounds % 5)) = 0 ]; then
        call_client PUT "agent/check/pass/$instance:sidecar" || return
        # For a minute or two, because a client whose container restarts brings its copy back.
        [ "$rounds" -ge 60 ] || remove_copies
    fi
    rounds=$((rounds + 1))
}

recover() {
    say "Cannot register $SERVICE, trying again: $(cat answer)"
    failures=$((failures + 1))
    refresh 10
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
    trap 'ending=${ending:-soon}' USR1
    trap 'ending=now' TERM
    read -r pid _ </proc/self/stat && echo "$pid" >pid
    touch header
    until [ "$ending" ] || [ -s clients ] || fetch_config; do pause 2; done
    fetched_at=$(now)
    [ ! -e clients ] || next_client
    # Until the application has ended, Envoy needs its registration to learn where its upstreams are.
    while [ -z "$ending" ] || { [ "$role/$ending" = mesh/soon ] && [ -e sent ]; }; do
        [ "$ending" = "$stopping" ] || stopping=$ending registered=''
        refresh 300
        stay_registered || { recover; continue; }
        failures=0
        # With one address, a client may leave without notice, and the instance is missing until the next look.
        [ "$ending" != "$stopping" ] || pause $(($(wc -l <clients) > 1 ? 2 : 1))
    done
    [ ! -e sent ] || insist "deregister $instance" deregister
    [ ! -s header ] || [ "$role" = gateway ] || insist "log out" call_client POST acl/logout
    : >header
    until [ "$ending" = now ]; do pause 1; done
}

main
