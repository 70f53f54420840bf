# `start_stand_in`: run an empty agent until the server's own API answers, and set $stand_in to the address that the server must
# get. A server that has nobody to ask for its address family drops writes: agents/README.md, The stand-in.
start_stand_in() {
    ip=$CONSUL_STAND_IN_IP port=${CONSUL_OWN_URL##*:}
    stand_in=$CONSUL_STAND_IN_HOST:$port
    case $POD_IP in *:*) bind=::1 ;; *) bind=$ip ;; esac
    env -i PATH="$PATH" consul agent -dev -node=stand-in -bind="$bind" -client="$ip" -http-port="$port" -log-json -log-level=error \
        -hcl='disable_update_check = true' -hcl='ports { dns = -1, grpc = -1, grpc_tls = -1, serf_wan = -1 }' &
    process=$!
    until listens "http://$ip:$port"; do
        kill -0 "$process" 2>/dev/null || { echo "The stand-in for the server's API does not start"; return 1; }
        sleep 0.05
    done
    { until listens "$CONSUL_OWN_URL"; do sleep 0.5; done; kill "$process"; } &
}
listens() { curl --silent --max-time 5 --output /dev/null "$1"; }
