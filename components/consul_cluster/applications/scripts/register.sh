# Command of the sidecar: keep this pod registered with a client until the pod ends. $1 is definition.awk. Secrets are only
# in files of the working directory. `fetch_config`, `log_in` and `log_out` are in pod_identity.sh or gateway.sh. In the mesh,
# mesh.sh comes first and sets $has_envoy and $proxy, the suffix of the proxy's ID. Steps and reasons: applications/README.md.
set -u
umask 077
export INSTANCE="$POD_NAME-${POD_UID%%-*}" STATUS=critical STOPPING=
definition=$1 proxy=${proxy-} client= node= registered= rounds=0 failures=0 fetched_at=0 logged_in_at=0 ending=

# `say MESSAGE [DETAILS]`: print both, unless the last line differs only in the numbers of its details, such as a port or a time.
say() {
    gist=$1${2:+$(echo "$2" | tr -d 0-9)}
    [ "$gist" = "${said-}" ] || echo "$*"
    said=$gist
}
# In the background, because a shell handles a signal only between two foreground commands.
pause() { sleep "$1" & wait $!; }
bracketed() { case $1 in *:*) echo "[$1]" ;; *) echo "$1" ;; esac; }
field() { grep -o "\"$1\":\"[^\"]*" answer | tail -n 1 | cut -d '"' -f 4; }

# `refresh SECONDS`: fetch the configuration in the background, if the last time was so long ago.
refresh() { [ $((now - fetched_at)) -lt "$1" ] || { fetched_at=$now; fetch_config & }; }

next_client() {
    other=$(grep -vxF "${client:-none}" clients | shuf -n 1)
    client=${other:-$client} registered=
}

# `call METHOD PATH [OPTION…]`: call the client. Set $code, and write the answer or the error into the file `answer`.
call() {
    method=$1 path=$2
    shift 2
    code=$(curl --silent --show-error --noproxy '*' --connect-timeout 2 --max-time 15 --cacert ca.pem --header @header \
        --connect-to "::$(bracketed "$client"):" --output answer --write-out '%{http_code}' --request "$method" "$@" \
        "$CLIENT_URL/v1/$path" 2>error) || { code=000; sed "s/ after .*//; s/$client/a Consul client at/; q" error >answer; }
    [ "$code" = 200 ]
}

register() {
    [ "$PORT$proxy" ] || { echo "the pod needs the annotation consul-cluster/port" >answer; return 1; }
    [ -s header ] || log_in || return
    awk -v proxy="$proxy" "$definition" >request
    call PUT agent/service/register --data @request || return
    registered=yes rounds=0 written_for=
}

# Ask the client about the instance. Another client starts with this status, so a healthy instance stays healthy.
look() {
    call GET "agent/health/service/id/$INSTANCE"
    # After a restart, a client reports each check as critical until it has run it. Only a new registration can set the status.
    # Not twice in a row: with discard_check_output, a check that has failed looks the same.
    if [ "$STATUS$STOPPING/$code" = passing/503 ] && [ "$rounds" -ge 5 ] && ! grep -q '"Output":"[^"]' answer; then
        call PUT "agent/service/deregister/$INSTANCE" && code=404
    fi
    case $code in 200) STATUS=passing ;; 429) STATUS=warning ;; 503) STATUS=critical ;; *) return 1 ;; esac
    [ "$node" = "$(field Node)" ] || node=$(field Node) rounds=0
    # The catalog gets the output of a check up to 5 minutes late.
    reason= state=$STATUS
    if [ "$code" != 200 ]; then
        reason=$(grep -Eo '"Output":"([^"\\]|\\.)+' answer | cut -c 11-200)
        if [ "$reason" ]; then state=$STATUS:; else state="not checked yet"; fi
        [ "$PORT" ] && [ -z "$STOPPING" ] || state="it takes no calls" reason=
    fi
    say "$INSTANCE is an instance of $SERVICE at $node: $state" "$reason"
}

# Delete the instance from every client but $node, once the catalog has it there. A client that is away cannot delete it
# from the catalog, and one that runs would add it again, so tell both.
remove_copies() {
    call GET "catalog/service/$SERVICE$proxy?filter=ServiceID==%22$INSTANCE$proxy%22" || return
    copies=$(grep -o '"Node":"[^"]*","Address":"[^"]*' answer | cut -d '"' -f 4,8 | tr '"' /)
    [ -z "$node" ] || echo "$copies" | grep -q "^$node/" || return 0
    for copy in $(echo "$copies" | grep -v "^$node/"); do
        for id in "$INSTANCE" ${proxy:+"$INSTANCE$proxy"}; do
            call PUT catalog/deregister --data "{\"Node\":\"${copy%/*}\",\"ServiceID\":\"$id\"}" ||
                grep -q "Unknown service" answer || return
        done
        (client=${copy#*/}; call PUT "agent/service/deregister/$INSTANCE") || true
    done
}

stay_registered() {
    if [ "$registered" ] && ! look; then
        [ "$code" = 404 ] || return 1
        registered=
    fi
    [ "$registered" ] || { register && look; } || return
    [ -z "${has_envoy-}" ] || write_envoy_files
    if [ $((rounds % 5)) = 0 ]; then
        call PUT "agent/check/pass/$INSTANCE:sidecar" || return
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
    ! grep -q "ACL not found" answer || [ $((now - logged_in_at)) -lt 10 ] || : >header
    next_client
    # Try other clients at once, and then slow down.
    [ "$failures" -lt 3 ] || pause $((failures < 60 ? 1 : 5))
}

deregister() {
    node=
    call PUT "agent/service/deregister/$INSTANCE"
    [ "$code" != 000 ] && remove_copies && say "$INSTANCE is deregistered"
}

# `insist WHAT COMMAND…`: try one client after the other while the application runs, and three more after its end.
insist() {
    what=$1 tries=3
    shift
    until "$@"; do
        say "Cannot $what: $(cat answer)"
        if [ "$ending" = now ]; then tries=$((tries - 1)); else pause 0.2; fi
        [ "$tries" -gt 0 ] && [ "$code" != 403 ] || return
        next_client
    done
}

# The preStop hook sends USR1 while the application still answers. Kubernetes sends TERM when the application has ended.
trap 'ending=${ending:-soon}' USR1
trap 'ending=now' TERM
read -r pid _ </proc/self/stat && echo "$pid" >pid
touch header
until [ "$ending" ] || [ -s clients ] || fetch_config; do pause 2; done
fetched_at=$(date +%s)
[ ! -e clients ] || next_client
while [ -z "$ending" ] || { [ "$proxy" ] && [ "$ending" = soon ] && [ -e request ]; }; do
    # Until the application has ended, Envoy needs its registration to learn where its upstreams are.
    [ "$ending" = "$STOPPING" ] || STOPPING=$ending registered=
    now=$(date +%s)
    refresh 300
    if stay_registered; then
        failures=0
        # With one address, a client may leave without notice, and the instance is missing until the next look.
        [ "$ending" != "$STOPPING" ] || pause $(($(wc -l <clients) > 1 ? 2 : 1))
    else
        recover
    fi
done
[ ! -e request ] || insist "deregister $INSTANCE" deregister
[ ! -s header ] || insist "log out" log_out
: >header
until [ "$ending" = now ]; do pause 1; done
