# `start_server OPTION …`: start a temporary Consul server on the loopback address, with its data in the current directory and
# its log in agent.log. Return 1 if it does not lead after $TIMEOUT seconds. Peering is off, or it would call the peers of a snapshot.
start_server() {
    consul agent -server -bootstrap -node=temporary -bind=127.0.0.1 -data-dir=data -log-level=warn -hcl='peering { enabled = false }' \
        "$@" >agent.log 2>&1 &
    started=$(date +%s)
    until consul operator raft list-peers 2>/dev/null | grep -q ' leader '; do
        [ $(($(date +%s) - started)) -lt "$TIMEOUT" ] || return 1
        sleep 1
    done
}
