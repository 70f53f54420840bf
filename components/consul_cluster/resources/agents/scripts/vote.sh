# Startup probe of a server: succeed when this server is a voter, gets the Raft log from the leader, and has applied what it got.
# Otherwise a rolling update could stop the next server while the leader still calls this server's old pod. Or this server
# could become the leader with an old catalog, and answer no write, or name old instances.
# With a new pod template, it must also vote for some time without a crash: docs/adr/0054-watch-new-agents.md.
#   CONSUL_HTTP_ADDR, MANAGEMENT_TOKEN_FILE, POD_NAME, NODE_ID_FILE  the agent
#   VOTER_FILE, FORMED_FILE  the first is created when the server votes, for start_server.sh; the second exists if the cluster was healthy
#   CONSUL_POD_REVISION, TMPDIR  the hash of the pod's template, and a directory that lasts as long as the pod
#   $1  for how many seconds a server with a new pod template must vote
#   $2  optional: the file with the number of servers, if only the first server of a rolling update must
set -u
. library.sh

# For how long after the watch a crash still counts.
AFTER_WATCH_SECONDS=25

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

# `is_watched [FILE]`: a rolling update begins with the highest ordinal. A single server has no other one to protect.
is_watched() {
    [ -e "$FORMED_FILE" ] || return
    [ -z "${1-}" ] || holds "$(cat "$1")" --argjson ordinal "${POD_NAME##*-}" '$ordinal > 0 and $ordinal + 1 == .bootstrap_expect'
}

# `has_voted_for SECONDS`: start_server.sh removes the file, so a crash starts the time again.
has_voted_for() {
    [ -s "$VOTING_SINCE" ] || now >"$VOTING_SINCE"
    [ $(($(now) - $(cat "$VOTING_SINCE"))) -ge "$1" ]
}

# `refuse_crash [SECONDS]`: fail if the agent has crashed; with SECONDS, only if it did so soon after the pod's first start.
refuse_crash() {
    has_crashed || return 0
    [ "${1-}" ] && [ $(($(sed -n 2p "$STARTS") - $(head -n 1 "$STARTS"))) -gt "$1" ] ||
        fail "This server has crashed with a new pod template. Take the change back, or delete the pod."
}

# `is_proven SECONDS [FILE]`: the volume keeps the hash of the last template that has passed, so other restarts take no longer.
is_proven() {
    local proven="${VOTER_FILE%/*}/proven-template" rolled_out="${TMPDIR:-/tmp}/rolled-out"
    if [ "$(cat "$proven" 2>/dev/null)" = "$CONSUL_POD_REVISION" ]; then
        # A crash just after the watch can still stop the rolling update at the next server.
        [ ! -e "$rolled_out" ] || refuse_crash $(($1 + AFTER_WATCH_SECONDS))
        return
    fi
    if is_watched "${2-}"; then
        # Without a recorded hash, as on a new or full disk, this may be no rolling update. A crash then only restarts the watch.
        [ ! -s "$proven" ] || { refuse_crash; touch "$rolled_out"; }
        has_voted_for "$1" || return
    fi
    # The disk may be full.
    echo "$CONSUL_POD_REVISION" >"$proven" || true
}

main() {
    local configuration
    export CONSUL_HTTP_TOKEN_FILE="${MANAGEMENT_TOKEN_FILE-}"
    configuration=$(call operator/raft/configuration) && gets_log "$configuration" && votes "$configuration" && touch "$VOTER_FILE" &&
        is_proven "$@"
}

main "$@"
