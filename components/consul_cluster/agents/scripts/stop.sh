# preStop hook of a server; servers.sh comes before it. Wait, at most $1 seconds, until the other healthy servers are a
# majority of the voters. Then hand over leadership, and try again if that fails. The server stays a voter. Do not wait if
# the agent does not answer at the URL $3, or after $2 seconds without a leader. A server without a vote, such as one
# that an update removes, leaves the cluster. Steps and invariants: agents/README.md.
set -u
export CONSUL_HTTP_TOKEN_FILE="${MANAGEMENT_TOKEN_FILE-}"

own_url=$3

# Needs no token: without a leader, a server that has restarted may not know it.
answers() { curl --silent --max-time 5 --output /dev/null "$own_url/v1/status/leader"; }
# `answering LINES`: print the lines of the servers that answer at their Service. Autopilot takes a dead server for healthy
# until gossip finds it dead. No secret is sent, and certificates may have expired. If the name is unknown (6), as while
# the namespace is deleted, autopilot decides.
answering() {
    echo "$1" | while read -r name rest; do
        { curl --silent --insecure --max-time 2 --output /dev/null "https://$name.${SERVERS#*.}/" || [ $? = 6 ]; } &&
            echo "$name $rest" &
    done
}
# Autopilot may not know a new leader for 2 s.
leads() { timeout 5 consul info | grep -q 'leader = true'; }
hand_over() {
    tried=1
    timeout 15 consul operator raft transfer-leader
}

now=$(date +%s)
deadline=$((now + $1))
elected_by=$((now + $2))
while [ "$now" -lt "$deadline" ]; do
    if found=$(servers); then
        elected_by=$((now + $2))
        count=$(voters "$found")
        others=$(healthy "$(answering "$(echo "$found" | grep -v "^$POD_NAME ")")")
        # If a server without a vote only stopped, clients would call it until gossip finds it dead, for up to 10 s a call.
        ! echo "$found" | grep -q "^$POD_NAME non-voter " || exec timeout 15 consul leave
        echo "$found" | grep -Eq "^$POD_NAME (leader|voter) " && [ "$count" -gt 1 ] || exit 0
        if [ "$others" -ge "$(majority "$count")" ]; then
            ! leads || hand_over && exit 0
        fi
    elif [ "$now" -ge "$elected_by" ] || ! answers; then
        # No quorum is left to protect.
        exit 0
    fi
    sleep 1
    now=$(date +%s)
done
# Kubernetes kills a server that needs 30 s more.
[ -n "${tried-}" ] || ! leads || hand_over
