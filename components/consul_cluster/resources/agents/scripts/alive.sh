# Liveness probe of a server: succeed if the agent can read its own data (agents/README.md, Deadlocks in Consul), and its Raft
# log needs no restart (Full disk).
#   CONSUL_HTTP_ADDR  the agent
#   $1  the directory of the Raft log
#   $2  a file that Kubernetes has created with the container
#   $3  the process that passes SIGTERM on to the agent
set -u
. library.sh

# `is_incomplete FILE`: a new file of the log has 64 MiB, and its first entry writes the header. Consul creates the file first, and
# then gives it its size.
is_incomplete() {
    [ "$(stat -c %s "$1")" -lt 67108864 ] && [ -z "$(head -c 4 "$1" | tr -d '\000')" ] && [ $(($(now) - $(stat -c %Y "$1"))) -ge 3 ]
}

main() {
    local log="$1" start="$2" process="$3" file
    # A stale read needs no leader. Any answer counts: after a restore, Consul may refuse the anonymous token.
    require_life "/v1/health/service/consul?stale" "$process"
    # Only a file that this agent has created counts, and a new file changes its directory.
    [ "$log" -nt "$start" ] || return 0
    for file in "$log"/*.wal; do
        if [ "$file" -nt "$start" ] && is_incomplete "$file"; then
            echo "The disk was full when Consul created $file. The server restarts."
            # At once, instead of after some failures: if Raft takes a snapshot before, the log is useless also after a restart.
            kill "$process"
            return 1
        fi
    done
}

main "$@"
