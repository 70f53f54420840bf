# Hook of a server, before it stops: go on serving its Envoys while Kubernetes takes it out of their Service. See ../README.md.
#   CONSUL_OWN_GRPC_URL  the port of the Envoys
set -u
. library.sh

# Print how long to go on serving: a second for every 20 Envoys, and at most 30 s. 01 is the state of an established connection.
serving_seconds() {
    local port envoys
    port=$(printf %04X "${CONSUL_OWN_GRPC_URL##*:}")
    envoys=$(cat /proc/net/tcp* | grep -c ":$port [0-9A-F:]* 01 ")
    # A deadlocked server needs its short grace period to hand over leadership.
    [ "$envoys" -lt 20 ] || listens "$CONSUL_HTTP_ADDR/v1/health/service/consul?stale" || envoys=0
    echo $((envoys < 600 ? envoys / 20 : 30))
}

main() { sleep "$(serving_seconds)"; }

main
