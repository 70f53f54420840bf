# Liveness probe of a server: succeed if the agent at the URL $1 can read its own data (agents/README.md, Deadlocks in Consul),
# and its Raft log in the directory $2 needs no restart (Full disk). A new file of the log has 64 MiB, and its first entry
# writes the header.
# Only a file that this agent has created counts: Kubernetes creates $3 with the container, and a new file changes $2.
# SIGTERM to the process $4 stops the agent.
set -u
# A stale read needs no leader. Any answer counts: after a restore, Consul may refuse the anonymous token.
curl --silent --max-time 4 --output /dev/null "$1/v1/health/service/consul?stale" || { echo "The agent does not answer"; exit 1; }
[ "$2" -nt "$3" ] || exit 0
for file in "$2"/*.wal; do
    if [ "$file" -nt "$3" ] && [ "$(stat -c %s "$file")" -lt 67108864 ] && [ -z "$(head -c 4 "$file" | tr -d '\000')" ] &&
        # Consul creates the file first, and then gives it its size.
        [ $(($(date +%s) - $(stat -c %Y "$file"))) -ge 3 ]; then
        echo "The disk was full when Consul created $file. The server restarts."
        # At once, instead of after some failures: if Raft takes a snapshot before, the log is useless also after a restart.
        kill "$4"
        exit 1
    fi
done
