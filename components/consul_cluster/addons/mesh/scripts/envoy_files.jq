# Print Envoy's file with the name $file. Reasons: mesh/README.md.
# The inputs are the ConfigMap, and what annotations.jq prints. $template is envoy.yaml, $proxy the proxy's ID, and $header has the token.

# The servers' endpoint has the token as its metadata.
def assignment: {endpoint: ., metadata: {filter_metadata: {consul: {token: ($header | ltrimstr("X-Consul-Token: ") | rtrimstr("\n"))}}}}
    | {resources: [endpoints($file) | typed("config.endpoint.v3.ClusterLoadAssignment")]};

# The statuses are those of Kubernetes' probes: Consul follows a redirect, and Envoy cannot. Envoy reads % as the start of a variable.
def request($host): (.headers // [] | map(.name |= ascii_downcase)) as $headers | {
    host: (first($headers[] | select(.name == "host").value) // "\($host | if contains(":") then "[\(.)]" else . end):\(.port)"),
    path: ("/" + .path[1:]),
    request_headers_to_add: [$headers[] | select(.name != "host")
        | {header: {key: .name, value: (.value | gsub("%"; "%%"))}, append_action: "OVERWRITE_IF_EXISTS_OR_ADD"}],
    expected_statuses: [{start: 200, "end": 400}],
    retriable_statuses: (if .container then [{start: 400, "end": 600}] else [] end)
};

# Without a probe, a bad answer counts at once, and a time-out or a refused connection must repeat. Envoy sends no calls to this
# cluster, so it uses the intervals `no_traffic`: the shorter one while the application is unhealthy, as at its start.
def health_check($host): {
    timeout: "\(.timeout // 2)s", healthy_threshold: (.successes // 1), unhealthy_threshold: (.failures // 2), reuse_connection: false,
    interval: "1s", no_traffic_healthy_interval: "1s", no_traffic_interval: (if .successes > 1 then "1s" else "0.5s" end)
}
    + if .kind == "tcp" then {tcp_health_check: {}}
      elif .kind == "grpc" then {grpc_health_check: {service_name: .path[1:]}}
      else {http_health_check: request($host)} end;

# As a client, Envoy offers at most TLS 1.2 by default.
def protocol:
    if .kind == "https" then
        {transport_socket: {name: "tls", typed_config: ({common_tls_context: {tls_params: {tls_maximum_protocol_version: "TLSv1_3"}}}
            | typed("extensions.transport_sockets.tls.v3.UpstreamTlsContext"))}}
    elif .kind == "grpc" then {typed_extension_protocol_options: {"envoy.extensions.upstreams.http.v3.HttpProtocolOptions":
        ({explicit_http_config: {http2_protocol_options: {}}} | typed("extensions.upstreams.http.v3.HttpProtocolOptions"))}}
    else {} end;

# The clusters by which Envoy checks the application, one for each check. Kubernetes sends a probe to the pod's address. At the
# service's port, a check must take the way of the calls.
# Without the annotation, Envoy checks only the connection, and leaves the probes to the kubelet.
def applications: .ports[0].number as $served | .checks[:if env.CHECK // "" | test("\\S") then null else 1 end]
    | to_entries[] | "application-\(.key)" as $name | .value
    | (if .container or .forProbe then env.POD_IP else "127.0.0.1" end) as $host
    | {address: (if .port == $served then "127.0.0.1" else $host end), port_value: .port} as $socket_address
    | {$name, load_assignment: ({endpoint: {address: {$socket_address}}} | endpoints($name)), health_checks: [health_check($host)]}
    + protocol;

def bootstrap($datacenter): [applications] as $applications | [several_ports] as $more
    | (env + {PROXY_ID: $proxy, DATACENTER: $datacenter}) as $values
    | $template | (.. | strings | select(contains("@"))) |= gsub("@(?<name>[A-Z_]+)@"; $values[.name])
    | (.. | .cluster_min_healthy_percentages? // empty) += ($applications | map({key: .name, value: {value: 100}}) | from_entries)
    | .static_resources.clusters += $applications + [$more[].clusters[]] | .static_resources.listeners += [$more[].listeners[]];

# Envoy in a pod without the label of the mesh only answers its probes.
def detached: del(.dynamic_resources, (.static_resources.clusters[] | select(.name == "xds")))
    | (.. | .cluster_min_healthy_percentages? // empty) = {}
    | .static_resources.listeners[0] |= (.additional_addresses = [{address} | .address.socket_address.port_value = env.MESH_PORT]);

input.data as $config
| if $config.servers == null then
    error("the cluster has no mesh, or is older than this sidecar: set meshNamespaces, and run pulumi up in the cluster's stack")
elif $file == "ca" then
    {resources: [{name: "ca", validation_context: {trusted_ca: {inline_string: $config["ca.pem"]}}}
        | typed("extensions.transport_sockets.tls.v3.Secret")]}
elif $file == "xds" then
    {address: {socket_address: {address: $config.servers, port_value: env.GRPC_PORT}}} | assignment
else
    input | bootstrap($config.datacenter) | if env.MESH_LABEL == "true" then . else detached end
end
