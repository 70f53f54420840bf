# `unready_servers`: print why servers may not be restarted or removed: each declared server ($SERVERS) that is not a healthy
# voter, and each voter that is unknown. Print nothing if there is no cluster. look_at_all comes before it. $EVERY_SERVER has
# the names of all servers that a cluster can have, and $headless is the Service that lists their pods, with its port.
# servers.sh comes before this file.

# `url SERVER`: print the address of a server's pod. Its DNS name exists while the pod has an address. A call of a
# server's own Service would not tell a pod that does not exist from one that does not answer: NetworkPolicies drop it.
url() { echo "https://$1.$headless"; }

# `at SERVER COMMAND…`: run a command against one server.
at() (
    CONSUL_HTTP_ADDR=$(url "$1")
    shift
    "$@"
)

# `peers SERVER`: print the addresses of the servers in Raft that a server knows, as JSON. This works without a leader.
peers() {
    curl --silent --show-error --fail --max-time 3 --cacert "$CONSUL_CACERT" "$(url "$1")/v1/status/peers" 2>&1
}

# `served SERVER`: succeed if the server answers at the address of its own Service.
served() {
    curl --connect-timeout 1 --max-time 3 --cacert "$CONSUL_CACERT" "https://$1.${headless#*.}/v1/status/leader" \
        >/dev/null 2>&1
}

# `look SERVER`: print `member` if the server belongs to a cluster, `new` if it never did, `down` if its pod runs no agent,
# `none` if it has no pod, or else what went wrong.
look() {
    if said=$(peers "$1"); then
        [ "$said" = "[]" ] && echo new || echo member
    else
        why=$(at "$1" timeout 3 consul operator raft list-peers 2>&1)
        # Not every "connection refused" will do: a DNS server may refuse too.
        case $why in
        *": no such host"*)
            # DNS also knows no pod if the Service that lists them is missing.
            ! served "$1" && echo none || echo "runs, but the Service ${headless%%.*} does not list it (pulumi up creates it again)" ;;
        *":${headless##*:}: connect: connection refused"*) echo down ;;
        *) echo "does not answer: $said" | head -n 1 ;;
        esac
    fi
}

# Set $seen to what `look` prints about each server, and $member to the first server of a cluster.
look_at_all() {
    seen=$({ for server in $EVERY_SERVER; do echo "$server $(look "$server")" & done; wait; } | sort)
    member=$(echo "$seen" | grep ' member$' | head -n 1)
    member=${member%% *}
}

# `declared_before`: print how many servers were declared when the health check last ran; 0 if it never did. It stores
# the number, which is odd, as MinQuorum. Earlier versions stored the majority: 2 of 3, 4 of 7, and 3 of 5, which is taken
# for 3 until the health check runs again. A server knows MinQuorum without a leader, unless it has restarted since.
declared_before() {
    config=$(timeout 5 consul operator autopilot get-config -stale 2>&1) || { echo "${config:-no answer within 5 s}"; return 1; }
    quorum=$(echo "$config" | while read -r key _ value; do [ "$key" != MinQuorum ] || echo "$value"; done)
    quorum=${quorum:-0}
    echo $((quorum % 2 || quorum == 0 ? quorum : 2 * quorum - 1))
}

unready_servers() {
    if [ -z "$member" ]; then
        echo "$seen" | grep -Ev ' (none|down|new)$'
        return
    fi
    before=$(declared_before) || { echo "$before"; return; }
    found=$(servers) || { echo "$found"; echo "$seen" | grep -v ' none$'; return; }
    for server in $SERVERS; do
        raft=$(echo "$found" | grep "^$server ")
        seen_now=$(echo "$seen" | grep "^$server ")
        case "${raft#* }" in
        "leader true "* | "voter true "*)
            # Autopilot may need half a minute to find out that a server is dead.
            [ "$seen_now" != "$server member" ] || continue
            ;;
        "leader "* | "voter "*) ;;
        *)
            # A server that this update adds need not be in Raft.
            [ "$before" = 0 ] || [ "${server##*-}" -lt "$before" ] || continue
            ;;
        esac
        echo "$server is not a healthy voter (in Raft: ${raft:-no}; asked itself: ${seen_now#* })"
    done
    echo "$found" | grep -E '^unknown (leader|voter) '
}
