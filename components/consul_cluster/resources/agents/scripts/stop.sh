# preStop hook of a server: wait until the other healthy servers are a majority of the voters, and hand over leadership. The
# server stays a voter. Steps and invariants: agents/README.md, Restart.
#   CONSUL_HTTP_ADDR, MANAGEMENT_TOKEN_FILE, POD_NAME  the agent
#   CONSUL_SERVERS_URL  a Service of all servers. That of each server has the same domain and port
#   CONSUL_DNS_SERVICE_URL  the Service that a destroy deletes before the servers
#   CONSUL_HOOKS_DIR  the programs of add-ons
#   $1  the most seconds to wait, hooks included
#   $2  the most seconds to wait without a leader
set -u
. library.sh

# `answering NAMES`: print the servers that answer at their Service. Autopilot takes a dead server for healthy until gossip finds it
# dead. No secret is sent, and certificates may have expired. If the name is unknown (6), as while the namespace is deleted,
# autopilot decides.
answering() {
    local name
    for name in $1; do
        { curl --silent --insecure --max-time 2 --output /dev/null "https://$name.${CONSUL_SERVERS_URL#*.}/" || [ $? = 6 ]; } &&
            echo "$name" &
    done
    wait
}

# `is_needed SERVERS`: succeed if the other healthy servers that answer are no majority of the voters.
is_needed() {
    local voters others
    voters=$(pick "$1" 'map(select(.votes)) | length')
    others=$(pick "$1" '.[] | select(.votes and .healthy and .name != env.POD_NAME).name')
    [ "$(answering "$others" | wc -l)" -lt "$(majority "$voters")" ]
}

# `has_name URL`: succeed unless DNS knows no such name.
has_name() { curl --silent --insecure --max-time 1 --output /dev/null "$1" || [ $? != 6 ]; }

# The second question tells a deleted Service from a DNS server that fails.
is_destroyed() { [ "${CONSUL_DNS_SERVICE_URL-}" ] && ! has_name "$CONSUL_DNS_SERVICE_URL" && has_name "$CONSUL_SERVERS_URL"; }

# Autopilot may not know a new leader for 2 s. If the transfer leaves no leader, Consul would hold the call for 7 s.
hand_over() { ! leads 5 || send POST operator/raft/transfer-leader '' --max-time 2; }

main() {
    local time deadline elected_by found tried=''
    export CONSUL_HTTP_TOKEN_FILE="${MANAGEMENT_TOKEN_FILE-}"
    deadline=$(($(now) + $1))
    run_hooks server-stop
    time=$(now) elected_by=$((time + $2))
    while [ "$time" -lt "$deadline" ]; do
        if found=$(raft_servers); then
            elected_by=$((time + $2))
            case $(pick "$found" 'map(select(.votes)) as $voters | map(select(.name == env.POD_NAME))
                | if any(.votes | not) then "leave" elif length == 0 or ($voters | length) == 1 then "stop" else "wait" end') in
            # If a server without a vote only stopped, clients would call it until gossip finds it dead, for up to 10 s a call.
            leave) exec timeout 15 consul leave ;;
            stop) return 0 ;;
            esac
            is_needed "$found" || { hand_over && return; tried=yes; }
        # Even the last server waits until elected_by, because the others may come back. Then no quorum is left to protect.
        # Without a leader, a server that has restarted may not know the token.
        elif [ "$time" -ge "$elected_by" ] || ! listens "$CONSUL_HTTP_ADDR/v1/status/leader"; then
            return 0
        fi
        ! is_destroyed || return 0
        sleep 1
        time=$(now)
    done
    # Kubernetes kills a server that needs 30 s more.
    [ "$tried" ] || hand_over
}

main "$@"
