# Command of a server; its arguments are those of the agent. In a cluster that was healthy once ($FORMED_FILE exists), a
# server that has no data ($VOTER_FILE does not exist) starts only when there is a leader. Raft lets a server without data
# vote for any other (requestVote in hashicorp/raft's raft.go), also for one that lacks acknowledged writes.
# keyring.sh and stand_in.sh come before this file.
set -u
leader() { curl --silent --fail --max-time 3 --cacert "$CA_FILE" "$SERVERS/v1/status/leader" | grep -q ':'; }
token() { [ -z "${MANAGEMENT_TOKEN_FILE-}" ] || printf 'X-Consul-Token: %s\n' "$(cat "$MANAGEMENT_TOKEN_FILE")"; }
call() { token | curl --silent --fail --max-time 1 --cacert "$CA_FILE" --header @- "$@"; }

# A server without data has a new ID. The catalog accepts it only after gossip has found the old server dead.
name_is_taken() { call "$SERVERS/v1/health/node/$POD_NAME?filter=CheckID==serfHealth" | grep -q '"Status":"passing"'; }

# The HTTP API may open a connection to a server for this call, which a deleted pod cannot do. gRPC stays on the loopback.
# The five bytes are an empty message.
transfer_by_grpc() {
    printf '\0\0\0\0\0' | call --header 'Content-Type: application/grpc' --data-binary @/dev/fd/3 --dump-header - --output /dev/null \
        "$CONSUL_OWN_GRPC_URL/hashicorp.consul.internal.operator.OperatorService/TransferLeader" 3<&0 | grep -q '^grpc-status: 0'
}

# A forced deletion runs no preStop hook, and leaves 2 s. A follower would forward the transfer to the leader.
stop() {
    if call "$CONSUL_OWN_URL/v1/agent/self" | grep -q '"leader":"true"'; then
        # Another version of Consul may lack the internal gRPC method.
        transfer_by_grpc || call --request POST --output /dev/null "$CONSUL_OWN_URL/v1/operator/raft/transfer-leader"
    fi
    kill "$agent"
    stopping=1
}

trap 'exit 143' TERM
silent_until=0
while [ -e "$FORMED_FILE" ] && [ ! -e "$VOTER_FILE" ] && { ! leader || name_is_taken; }; do
    now=$(date +%s)
    if [ "$now" -ge "$silent_until" ]; then
        echo "This server has no data. It starts when the others have a leader and have marked its old pod as failed." \
            "See docs/operations.md, Replace a lost node."
        silent_until=$((now + 30))
    fi
    # In the background, because a shell handles a signal only between two foreground commands.
    sleep 1 &
    wait $!
done
copy_keyring || exit
start_stand_in
CONSUL_HTTP_ADDR=$CONSUL_STAND_IN_ADDR consul agent "$@" &
agent=$!
trap stop TERM INT
trap 'kill -HUP "$agent"' HUP
# A signal ends `wait`, although the agent still runs.
while wait "$agent"; code=$?; kill -0 "$agent" 2>/dev/null; do :; done
# Refuse connections for a moment, so that a leader calls less often when the pod's network goes: README.md, Restart.
[ -z "${stopping-}" ] || ! leader || sleep 2
exit "$code"
