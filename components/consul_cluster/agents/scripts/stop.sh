# preStop hook of a server: wait until the other healthy servers are a majority of the voters, and hand over leadership. The
# server stays a voter. Steps and invariants: agents/README.md, Restart.
#   CONSUL_HTTP_ADDR, MANAGEMENT_TOKEN_FILE, POD_NAME  the agent
#   CONSUL_SERVERS_URL  a Service of all servers. That of each server has the same domain and port
#   $1, $2  for how many seconds to wait at most, and without a leader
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

# `too_few NAMES VOTERS`: succeed if the servers NAMES that answer are no majority of the voters, of whom each has a line.
too_few() { [ "$(answering "$1" | wc -l)" -lt "$(majority "$(echo "$2" | wc -l)")" ]; }

# `healthy_others SERVERS`
healthy_others() { pick "$1" '.[] | select(.votes and .healthy and .name != env.POD_NAME).name'; }

is_leaderless() { holds "$(with_token '' call status/leader --max-time 5)" '. == ""'; }

# Autopilot may not know a new leader for 2 s. If the transfer leaves no leader, Consul would hold the call for 7 s.
hand_over() { ! leads 5 || send POST operator/raft/transfer-leader '' --max-time 2; }

main() {
    local time deadline elected_by found voters='' tried=''
    export CONSUL_HTTP_TOKEN_FILE="${MANAGEMENT_TOKEN_FILE-}"
    time=$(now) deadline=$((time + $1)) elected_by=$((time + $2))
    while [ "$time" -lt "$deadline" ]; do
        if ! is_leaderless && found=$(raft_servers); then
            elected_by=$((time + $2)) voters=$(pick "$found" '.[] | select(.votes).name')
            case $(pick "$found" 'map(select(.votes)) as $voters | map(select(.name == env.POD_NAME))
                | if any(.votes | not) then "leave" elif length == 0 or ($voters | length) == 1 then "stop" else "wait" end') in
            # If a server without a vote only stopped, clients would call it until gossip finds it dead, for up to 10 s a call.
            leave) exec timeout 15 consul leave ;;
            stop) return 0 ;;
            esac
            too_few "$(healthy_others "$found")" "$voters" || { hand_over && return; tried=yes; }
        # No quorum is left to protect. Without a leader, a server that has restarted may not know the token.
        elif [ "$time" -ge "$elected_by" ] || ! listens "$CONSUL_HTTP_ADDR/v1/status/leader" ||
            { [ "$voters" ] && is_leaderless && too_few "$voters" "$voters"; }; then
            return 0
        fi
        sleep 1
        time=$(now)
    done
    # Kubernetes kills a server that needs 30 s more.
    [ "$tried" ] || hand_over
}

main "$@"
