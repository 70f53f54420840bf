# Fail unless a NetworkPolicy refuses a connection. This pod may open it, so only the servers' policy for incoming traffic can refuse it.
#   SERVER_SERVICE, ALLOWED_PORT, FORBIDDEN_PORT  the servers, which listen on both ports
#   TIMEOUT  how long the network plug-in may take to apply the policies
set -u
. library.sh

# A server that is down refuses every connection, so the allowed one must work before and after.
is_isolated() {
    local server
    server=$(curl --silent --show-error --noproxy '*' --max-time 5 --cacert "$CONSUL_CACERT" --output /dev/null \
        --write-out '%{remote_ip}' "https://$SERVER_SERVICE:$ALLOWED_PORT/") || return
    ! connects "$server" "$FORBIDDEN_PORT" || fail \
        "This pod reaches the port $FORBIDDEN_PORT of the servers, which a NetworkPolicy closes. So any pod could bypass the mesh's intentions." \
        "Make the network plug-in enforce NetworkPolicies, and delete any that allows all traffic: docs/how-to/addons/mesh.md, Network isolation." \
        "To run the mesh without this protection, add the line consul-cluster:allowOpenMesh: true"
    connects "$server" "$ALLOWED_PORT" || fail "The server at $server does not answer"
}

main() { retry "$TIMEOUT" "NetworkPolicies are not proven to work" is_isolated; }

main
