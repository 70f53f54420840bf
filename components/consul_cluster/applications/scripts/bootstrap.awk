# Print Envoy's bootstrap: envoy.yaml, which is the input, and the cluster by which Envoy checks the application. Needs
# annotations.awk.

{
    while (match($0, /@[A-Z_]+@/))
        $0 = substr($0, 1, RSTART - 1) ENVIRON[substr($0, RSTART + 1, RLENGTH - 2)] substr($0, RSTART + RLENGTH)
    print
}

function field(text) { print "      " text }

END {
    read_check(check)
    print "    - name: application"
    address = "{ socket_address: { address: 127.0.0.1, port_value: " (check["port"] + 0) " } }"
    field("load_assignment: { cluster_name: application, endpoints: [{ lb_endpoints: [{ endpoint: { address: " address " } }] }] }")
    # Without a check, the cluster is healthy.
    if (first_port() == "") exit
    field("health_checks:")
    field("  - timeout: 2s")
    field("    interval: 1s")
    field("    no_traffic_interval: 1s")
    field("    healthy_threshold: 1")
    # A bad answer counts at once. A time-out or a refused connection must repeat.
    field("    unhealthy_threshold: 2")
    field("    reuse_connection: false")
    if (check["kind"] == "tcp") field("    tcp_health_check: {}")
    if (check["kind"] ~ /^http/) {
        field("    http_health_check:")
        field("      host: " quoted("127.0.0.1:" check["port"]))
        field("      path: " quoted(check["path"] == "" ? "/" : check["path"]))
        # As in the probes of Kubernetes. Consul follows a redirect, and Envoy cannot.
        field("      expected_statuses: [{ start: 200, end: 400 }]")
    }
    type = "\"@type\": type.googleapis.com/envoy.extensions."
    if (check["kind"] == "https")
        field("transport_socket: { name: tls, typed_config: { " type "transport_sockets.tls.v3.UpstreamTlsContext } }")
    if (check["kind"] == "grpc") {
        field("    grpc_health_check: { service_name: " quoted(substr(check["path"], 2)) " }")
        field("typed_extension_protocol_options:")
        field("  envoy.extensions.upstreams.http.v3.HttpProtocolOptions:")
        field("    { " type "upstreams.http.v3.HttpProtocolOptions, explicit_http_config: { http2_protocol_options: {} } }")
    }
}
