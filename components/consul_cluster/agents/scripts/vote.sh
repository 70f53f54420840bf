# Startup probe of a server: succeed when this server is a voter, gets the Raft log from the leader, and has applied what it got.
# Otherwise a rolling update could stop the next server while the leader still calls this server's old pod. Or this server
# could become the leader with an old catalog, and answer no write, or send Envoys old endpoints.
#   CONSUL_HTTP_ADDR, MANAGEMENT_TOKEN_FILE, POD_NAME, NODE_ID_FILE  the agent
#   VOTER_FILE  is created on success, for start_server.sh
set -u
. library.sh

# `gets_log CONFIGURATION`: this server must have reached the index that autopilot has last seen at the leader.
# Raft does not store the commit index, and heartbeats do not contain it: heartbeat in hashicorp/raft's replication.go. fsm_pending counts
# the batches of entries that wait to be applied; a busy server may always have one.
# While a rolling update enables ACLs, the agent knows no token yet; the leader then still answers anybody.
gets_log() {
    local agent
    if agent=$(call agent/self); then
        holds "$agent$1" --null-input '(input.Stats.raft | select(.fsm_pending | tonumber <= 1).commit_index | tonumber)
            as $committed | $committed > 0 and all(input.Servers[] | select(.Leader); .LastIndex <= $committed)'
    else
        with_token '' call operator/raft/configuration >/dev/null
    fi
}

# `votes CONFIGURATION`
# A server that lost its volume has a new ID, but Raft lists its name with the old ID until the leader has replaced that entry.
votes() {
    holds "$1" --rawfile id "$NODE_ID_FILE" \
        'any(.Servers[]; .Node == env.POD_NAME and .ID == ($id | rtrimstr("\n")) and .Voter)'
}

main() {
    local configuration
    export CONSUL_HTTP_TOKEN_FILE="${MANAGEMENT_TOKEN_FILE-}"
    configuration=$(call operator/raft/configuration) && gets_log "$configuration" && votes "$configuration" && touch "$VOTER_FILE"
}

main
