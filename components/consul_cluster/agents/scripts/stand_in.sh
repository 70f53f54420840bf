# `start_stand_in`: run an empty agent at $CONSUL_STAND_IN_IP until the server's own API answers. A server that has nobody to ask
# for its address family drops writes: agents/README.md, The stand-in.
start_stand_in() {
    local ip="$CONSUL_STAND_IN_IP" port="${CONSUL_OWN_URL##*:}" bind process
    case $POD_IP in *:*) bind=::1 ;; *) bind=$ip ;; esac
    consul agent -dev -node=stand-in -bind="$bind" -client="$ip" -http-port="$port" -log-json -log-level=error \
        -hcl='disable_update_check = true' -hcl='ports { dns = -1, grpc = -1, grpc_tls = -1, serf_wan = -1 }' &
    process=$!
    until listens "http://$ip:$port"; do
        kill -0 "$process" 2>/dev/null || { echo "The server starts without its stand-in, and may drop intentions"; return; }
        sleep 0.05
    done
    { until listens "$CONSUL_OWN_URL"; do sleep 0.1; done; kill "$process"; } &
}
listens() { curl --silent --max-time 5 --output /dev/null "$1"; }
