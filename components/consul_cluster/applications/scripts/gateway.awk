# Print the service definition of a mesh gateway. Needs annotations.awk.

function print_check(check_id, name, kind, target) {
    printf "{\"CheckID\":%s,\"Name\":%s,\"Status\":%s,", quoted(check_id), quoted(name), quoted(ENVIRON["STATUS"])
    printf "%s:%s,\"Interval\":\"2s\",\"Timeout\":\"2s\"},", quoted(kind), quoted(target)
}

BEGIN {
    id = ENVIRON["INSTANCE"]
    printf "{\"Kind\":\"mesh-gateway\",\"ID\":%s,\"Name\":%s,", quoted(id), quoted(ENVIRON["SERVICE"])
    printf "\"Address\":%s,\"Port\":%s,\"Checks\":[", quoted(ENVIRON["POD_IP"]), ENVIRON["MESH_PORT"]
    print_check(id, "Envoy listens", "TCP", host(ENVIRON["MESH_PORT"]))
    print_check(id ":alive", "Envoy answers", "HTTP", "http://" host(ENVIRON["STATUS_PORT"]) ENVIRON["ALIVE_PATH"])
    print sidecar_check(id) "]}"
}
