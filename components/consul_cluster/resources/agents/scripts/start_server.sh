# Command of a server: run the agent, and hand over leadership before it stops. Reasons: agents/README.md, Start and Restart.
#   CONSUL_HTTP_ADDR, CONSUL_OWN_GRPC_URL, MANAGEMENT_TOKEN_FILE, POD_NAME, POD_IP  the agent
#   CONSUL_SERVERS_URL  the servers that know a leader
#   CONSUL_STAND_IN_IP, CONSUL_STAND_IN_ADDR  where the stand-in listens, and where the agent finds it
#   FORMED_FILE, VOTER_FILE  exist if the cluster was healthy once, and if this server has data
#   KEYRING, AGENT_KEYRING  the gossip keys
#   CONSUL_RESOLV_CONF  the file with the recursors, unless the configuration has them
#   TMPDIR  where the log of the stand-in is
#   $@  the agent's arguments
set -u
. library.sh

as_manager() { with_token "${MANAGEMENT_TOKEN_FILE-}" "$@" 2>/dev/null; }

# `has_leader SECONDS`: succeed if a server names a leader within this time.
has_leader() { holds "$(with_token '' request "$CONSUL_SERVERS_URL/v1/status/leader" --max-time "$1" 2>/dev/null)" '. != ""'; }

# A server without data has a new ID. The catalog accepts it only after gossip has found the old server dead.
name_is_taken() {
    holds "$(as_manager request "$CONSUL_SERVERS_URL/v1/health/node/$POD_NAME" --max-time 1)" \
        'any(.CheckID == "serfHealth" and .Status == "passing")'
}

# Raft lets a server without data vote for any other (requestVote in hashicorp/raft's raft.go), also for one that lacks
# acknowledged writes.
may_start() { [ ! -e "$FORMED_FILE" ] || [ -e "$VOTER_FILE" ] || { has_leader 3 && ! name_is_taken; }; }

# A new cluster must not start on another one's data unnoticed: the tokens that its users have created would be valid.
has_own_data() {
    [ -e "$FORMED_FILE" ] || [ ! -e "$VOTER_FILE" ] ||
        [ "$(jq --slurp '.[0] - .[1] == .[0]' "$AGENT_KEYRING" "$KEYRING" 2>/dev/null)" != true ]
}

# Run an empty agent until the server's own API answers: agents/README.md, The stand-in.
start_stand_in() {
    local ip="$CONSUL_STAND_IN_IP" port="${CONSUL_HTTP_ADDR##*:}" log="${TMPDIR:-/tmp}/stand-in.log" bind process
    case $POD_IP in *:*) bind=::1 ;; *) bind=$ip ;; esac
    empty_agent "$ip" "$port" -node=stand-in -bind="$bind" -log-json >"$log" 2>&1 &
    process=$!
    # No time limit: on a slow machine, the startup probe decides.
    until listens "http://$ip:$port"; do
        if ! kill -0 "$process" 2>/dev/null; then
            wait "$process"
            # One line, because an update shows only the last one.
            fail "The server does not start, because its stand-in has failed (status $?): $(one_line "$(head -n 3 "$log")")"
        fi
        sleep 0.05
    done
    { until listens "$CONSUL_HTTP_ADDR"; do sleep 0.1; done; kill "$process"; } &
}

# The HTTP API may open a connection to a server for a transfer, which a deleted pod cannot do. gRPC stays on the loopback. The
# five bytes are an empty message. Another version of Consul may lack this internal method.
transfer_leadership() {
    printf '\0\0\0\0\0' | request "$CONSUL_OWN_GRPC_URL/hashicorp.consul.internal.operator.OperatorService/TransferLeader" --max-time 1 \
        --header 'Content-Type: application/grpc' --data-binary @/dev/fd/3 --dump-header - --output /dev/null | grep -q '^grpc-status: 0' ||
        send POST operator/raft/transfer-leader '' --max-time 1
}

# `stop_agent PROCESS`: Raft waits up to 10 s for its calls of pods that are gone, although its log is on the disk. So kill the agent
# after a second, unless it writes a snapshot: nobody would delete the part.
stop_agent() {
    kill "$1"
    sleep 1
    stat "${VOTER_FILE%/*}"/snapshots/*.tmp >/dev/null 2>&1 || kill -9 "$1" 2>/dev/null
}

main() {
    local agent code stopping=''
    wait_to_start "This server's volume has the old data of another cluster. To delete or to keep it, see \
docs/how-to/operations/teardown.md, Create a new cluster on old volumes." has_own_data
    wait_to_start "This server has no data. It starts when the others have a leader and have marked its old pod as failed. See \
docs/how-to/operations/recover.md, Replace a lost node." may_start
    copy_keyring || return
    rm -f "$VOTING_SINCE"
    start_stand_in
    # shellcheck disable=SC2046 # A list of words.
    CONSUL_HTTP_ADDR=$CONSUL_STAND_IN_ADDR consul agent "$@" $(recursor_options) $(restart_options) &
    agent=$!
    # A forced deletion runs no preStop hook, and leaves 2 s. A follower would forward the transfer to the leader.
    trap '! as_manager leads 1 || as_manager transfer_leadership; stop_agent "$agent" & stopping=yes' TERM INT
    trap 'kill -HUP "$agent"' HUP
    # A signal ends `wait`, although the agent still runs.
    while wait "$agent"; code=$?; kill -0 "$agent" 2>/dev/null; do :; done
    # Refuse connections for a moment, so that a leader calls less often when the pod's network goes.
    [ -z "$stopping" ] || ! has_leader 1 || sleep 2
    return "$code"
}

main "$@"
