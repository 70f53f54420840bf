# Check in this order: the cluster matches the declaration, every agent serves its current certificate, uses its current
# token, and has the declared gossip keys. expired.sh, certificates.sh, gossip.sh, rotate_gossip.sh and tokens.sh come before
# this file. If a check does not succeed in time, print the differences and fail. The limits: $TIMEOUT s, counted from when no
# certificate has expired, which takes at most $RELOAD_TIMEOUT s; then $RELOAD_TIMEOUT s for each of the others.
set -u

# `declared`: print TYPE:NAME of each declared server, and of each of the $CLIENTS clients that a StatefulSet runs.
declared() {
    for server in $SERVERS; do echo "server:$server"; done
    seq 0 $((CLIENTS - 1)) | sed "s/^/client:${CLIENT_SERVICE%%.*}-/"
}

# `only_alive`: print TYPE:NAME of each member that is alive in the output of `consul members`.
only_alive() { while read -r name _ status type _; do [ "$status" != alive ] || echo "$type:$name"; done; }

# `dismiss_clients MEMBERS`: the clients of a StatefulSet stop without leaving. Remove those that are no longer declared
# and no longer answer from gossip, and from the catalog, where they would stay for half a minute.
dismiss_clients() {
    echo "$1" | grep -E "^${CLIENT_SERVICE%%.*}-[0-9]{1,4} .* (alive|failed) " | while read -r name address _; do
        [ "${name##*-}" -ge "$CLIENTS" ] || continue
        ! call "https://$CLIENT_SERVICE:$HTTPS_PORT/" --connect-to "::${address%:*}:" 2>/dev/null || continue
        call "$CONSUL_HTTP_ADDR/v1/catalog/deregister" --request PUT --data "{\"Node\":\"$name\"}" 2>&1 &&
            consul force-leave "$name" 2>&1
    done
}
call() {
    printf 'X-Consul-Token: %s\n' "$(cat "${CONSUL_HTTP_TOKEN_FILE:-/dev/null}")" |
        curl --silent --show-error --fail --max-time 3 --output /dev/null --cacert "$CONSUL_CACERT" --header @- "$@"
}

problems() {
    # With as many voters as min-quorum, autopilot takes the vote of no server that is away. Set it here: Consul reads it
    # from its configuration only when the cluster bootstraps, and the number of servers may have changed since. The
    # pre-flight check reads it, and sets the other value while servers leave.
    said=$(consul operator autopilot set-config -min-quorum="$voters" -server-stabilization-time=10s 2>&1) ||
        { echo "$said"; return; }
    listed=$(consul members 2>&1) || { echo "$listed"; return; }
    raft=$(consul operator raft list-peers 2>&1) || { echo "$raft"; return; }
    dismiss_clients "$listed"

    alive=$(echo "$listed" | only_alive)
    # `uniq -u` prints the lines that occur once. A loop in a loop would take minutes with 5000 clients.
    { declared; echo "$alive"; echo "$alive"; } | sort | uniq -u | sed 's/$/ is not alive/'
    for member in $({ declared; declared; echo "$alive"; } | sort | uniq -u); do
        # A DaemonSet has any number of clients, and Pulumi deletes those of the previous clientKind only after this check.
        case $member in "client:${CLIENT_SERVICE%%.*}-"*) continue ;; esac
        case " $OUTSIDE_AGENTS " in *" ${member#client:} "*) ;; *) echo "$member is not expected" ;; esac
    done

    peers=$(echo "$raft" | while read -r name _ _ state voter _; do echo "$name $state $voter"; done | grep -v "^Node ")
    [ "$(echo "$peers" | grep -c " leader ")" = 1 ] || echo "Raft has no leader"
    for server in $SERVERS; do
        echo "$peers" | grep -q "^$server .* true$" || echo "server:$server is not a voter"
    done
    [ "$(echo "$peers" | grep -c .)" = "$voters" ] || echo "Raft's peers are not the servers declared: $peers"
}

# `agents`: print the host name of each declared agent, and HOST/ADDRESS of each other client that is alive: DNS does not know
# it. Fail with a message if nobody says which these are.
agents() {
    listed=$(consul members 2>&1) || { echo "$listed"; return 1; }
    declared | sed "s/^server:\(.*\)/\1.$SERVER_SERVICE/; s/^client:\(.*\)/\1.$CLIENT_SERVICE/"
    echo "$listed" | while read -r name address status type _; do
        case $status:$type:$name in "alive:client:${CLIENT_SERVICE%%.*}-"*) ;; *) continue ;; esac
        case ${name##*-} in *[!0-9]*) ;; *) [ "${name##*-}" -ge "$CLIENTS" ] || continue ;; esac
        echo "$name.$CLIENT_SERVICE/${address%:*}"
    done
}

# `away`: print each agent outside Kubernetes that is not alive.
away() {
    alive=$(consul members 2>&1 | only_alive)
    { for agent in $OUTSIDE_AGENTS; do echo "client:$agent"; done; echo "$alive"; echo "$alive"; } |
        sort | uniq -u | sed 's/^client://'
}

# `wait_until_empty MESSAGE SECONDS COMMAND`: wait until the command prints nothing. After that time, print the message and
# the last 20 lines of its output, and fail. `pulumi up` shows the end of the log, up to 2 KiB.
wait_until_empty() {
    started=$(date +%s)
    deadline=$((started + $2))
    while found=$("$3"); [ -n "$found" ]; do
        now=$(date +%s)
        # This update has renewed the certificates. After the agents have reloaded them, they get $2 s to recover.
        if [ "$3" = problems ] && expired "$found" && [ "$now" -lt $((started + RELOAD_TIMEOUT)) ]; then
            deadline=$((now + $2))
        fi
        if [ "$now" -ge "$deadline" ]; then
            echo "$1 after $((now - started)) s:"
            echo "$found" | tail -n 20
            exit 1
        fi
        sleep 1
    done
}

set -- $SERVERS
voters=$#
wait_until_empty "The cluster is not healthy" "$TIMEOUT" problems
wait_until_empty "Not every agent serves its current certificate" "$RELOAD_TIMEOUT" outdated
[ -z "${CONSUL_HTTP_TOKEN_FILE-}" ] || wait_until_empty "Not every agent uses its current token" "$RELOAD_TIMEOUT" outdated_tokens
wait_until_empty "The members do not have the gossip keys of the setting gossipKeys" "$RELOAD_TIMEOUT" rotate
echo "The cluster is healthy"
