# Print the service definition of a mesh gateway, with the checks of definition.awk. Needs annotations.awk.

BEGIN {
    id = ENVIRON["INSTANCE"]
    printf "{\"Kind\":\"mesh-gateway\",\"ID\":%s,\"Name\":%s,", quoted(id), quoted(ENVIRON["SERVICE"])
    printf "\"Address\":%s,\"Port\":%s,", quoted(ENVIRON["POD_IP"]), ENVIRON["MESH_PORT"]
    printf "\"Checks\":[{\"CheckID\":%s,\"Name\":\"Envoy\",\"Status\":%s,", quoted(id), quoted(ENVIRON["STATUS"])
    printf "\"TCP\":%s,\"Interval\":\"2s\",\"Timeout\":\"2s\"},", quoted(host(ENVIRON["MESH_PORT"]))
    print sidecar_check(id) "]}"
}
