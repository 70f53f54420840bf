# Print the pod's service definition, https://developer.hashicorp.com/consul/api-docs/agent/service#register-service.
# Needs annotations.awk. In the mesh, `proxy` is set: Kubernetes also sets $MESH_PORT, for a Service with the name mesh.

function target(    check) {
    # In the mesh, Envoy checks the application, and the client asks Envoy.
    if (proxy) return "\"HTTP\":" quoted("http://" host(ENVIRON["STATUS_PORT"]) "/health")
    read_check(check)
    if (check["kind"] == "tcp") return "\"TCP\":" quoted(host(check["port"]))
    if (check["kind"] == "grpc") return "\"GRPC\":" quoted(host(check["port"]) check["path"])
    # As in the probes of Kubernetes: certificates do not have the addresses of pods.
    return (check["kind"] == "https" ? "\"TLSSkipVerify\":true," : "") \
        "\"HTTP\":" quoted(check["kind"] "://" host(check["port"]) check["path"])
}

# If the pod takes no calls, print a check that stays critical, and a comma.
function print_closed(owner) {
    if (!ENVIRON["STOPPING"] && first_port() != "") return
    printf "{\"CheckID\":%s,\"Name\":\"Takes calls\",\"TTL\":\"8760h\",", quoted(owner ":closed")
    printf "\"Notes\":\"The pod only calls others: it has no port, or it is stopping\"},"
}

# Print Envoy's registration. It is as healthy as the instance. With IPv6, Consul's default for both addresses is ::1.
function print_proxy(    items, count, i, parts) {
    printf ",\"Connect\":{\"SidecarService\":{\"Port\":%s,", ENVIRON["MESH_PORT"]
    printf "\"Proxy\":{\"LocalServiceAddress\":\"127.0.0.1\",\"Upstreams\":["
    count = tolower(trimmed(ENVIRON["MESH"])) ~ /^(true|false)$/ ? 0 : plain_list(ENVIRON["MESH"], items)
    for (i = 1; i <= count; i++) {
        split(items[i], parts, ":")
        printf "%s{\"DestinationName\":%s,", (i > 1 ? "," : ""), quoted(trimmed(parts[1]))
        printf "\"LocalBindAddress\":\"127.0.0.1\",\"LocalBindPort\":%d}", parts[2]
    }
    printf "]},\"Checks\":["
    # An alias can miss a check that a repeated registration adds.
    print_closed(id proxy)
    printf "{\"CheckID\":%s,\"Name\":\"Instance\",", quoted(id proxy)
    printf "\"AliasService\":%s,\"Status\":%s}]}}", quoted(id), quoted(ENVIRON["STATUS"])
}

BEGIN {
    id = ENVIRON["INSTANCE"]
    printf "{\"ID\":%s,\"Name\":%s,\"Address\":%s", quoted(id), quoted(ENVIRON["SERVICE"]), quoted(ENVIRON["POD_IP"])

    n = plain_list(ENVIRON["PORT"], ports)
    if (index(ports[1], "=")) {
        printf ",\"Ports\":[{\"Name\":%s,\"Port\":%s,\"Default\":true}", quoted(key(ports[1])), value(ports[1])
        for (j = 2; j <= n; j++) printf ",{\"Name\":%s,\"Port\":%s}", quoted(key(ports[j])), value(ports[j])
        printf "]"
    } else if (n) {
        printf ",\"Port\":%s", ports[1]
    }

    printf ",\"Tags\":["
    n = list(ENVIRON["TAGS"], tags)
    for (j = 1; j <= n; j++) printf "%s%s", (j > 1 ? "," : ""), quoted(tags[j])

    printf "],\"Meta\":{"
    n = list(ENVIRON["META"], meta)
    for (j = 1; j <= n; j++) printf "%s:%s,", quoted(key(meta[j])), quoted(value(meta[j]))
    printf "\"pod-name\":%s,\"k8s-namespace\":%s}", quoted(ENVIRON["POD_NAME"]), quoted(ENVIRON["POD_NAMESPACE"])

    if (proxy) print_proxy()

    printf ",\"Checks\":[{\"CheckID\":%s,\"Name\":\"Application\",\"Status\":%s,", quoted(id), quoted(ENVIRON["STATUS"])
    printf "%s,\"Interval\":\"2s\",\"Timeout\":\"2s\"},", target()
    print_closed(id)
    print sidecar_check(id) "]}"
}
