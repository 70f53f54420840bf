# Print Envoy's file with the name $file. Reasons: mesh/README.md.
# The inputs are what annotations.jq prints, and the client's node in the catalog. $template is envoy.yaml, $proxy the proxy's ID,
# $ca the CA certificates, and $header has the token.

def typed($type): {"@type": "type.googleapis.com/envoy.\($type)"} + .;

def endpoints($cluster): {cluster_name: $cluster, endpoints: [{lb_endpoints: [.]}]};

# The only endpoint of a cluster has the token as its metadata.
def assignment: {endpoint: ., metadata: {filter_metadata: {consul: {token: ($header | ltrimstr("X-Consul-Token: ") | rtrimstr("\n"))}}}}
    | {resources: [endpoints($file) | typed("config.endpoint.v3.ClusterLoadAssignment")]};

# A bad answer counts at once. A time-out or a refused connection must repeat. The statuses are those of Kubernetes' probes: Consul
# follows a redirect, and Envoy cannot.
def health_check:
    {timeout: "2s", interval: "1s", no_traffic_interval: "1s", healthy_threshold: 1, unhealthy_threshold: 2, reuse_connection: false}
    + if .kind == "tcp" then {tcp_health_check: {}}
      elif .kind == "grpc" then {grpc_health_check: {service_name: .path[1:]}}
      else {http_health_check: {host: "127.0.0.1:\(.port)", path: ("/" + .path[1:]), expected_statuses: [{start: 200, "end": 400}]}} end;

def protocol:
    if .kind == "https" then
        {transport_socket: {name: "tls", typed_config: ({} | typed("extensions.transport_sockets.tls.v3.UpstreamTlsContext"))}}
    elif .kind == "grpc" then {typed_extension_protocol_options: {"envoy.extensions.upstreams.http.v3.HttpProtocolOptions":
        ({explicit_http_config: {http2_protocol_options: {}}} | typed("extensions.upstreams.http.v3.HttpProtocolOptions"))}}
    else {} end;

# The cluster by which Envoy checks the application. Without a check, it is healthy.
def application: {
    name: "application",
    load_assignment: ({endpoint: {address: {socket_address: {address: "127.0.0.1", port_value: (.check.port // 0)}}}}
        | endpoints("application"))
} + if .ports == [] then {} else .check | {health_checks: [health_check]} + protocol end;

def bootstrap($node): application as $application | (env + {PROXY_ID: $proxy, DATACENTER: $node.Datacenter}) as $values
    | $template | (.. | strings | select(contains("@"))) |= gsub("@(?<name>[A-Z_]+)@"; $values[.name])
    | .static_resources.clusters += [$application];

if $file == "ca" then
    {resources: [{name: "ca", validation_context: {trusted_ca: {inline_string: $ca}}}
        | typed("extensions.transport_sockets.tls.v3.Secret")]}
elif $file == "xds" then
    {address: {pipe: {path: "client.sock"}}} | assignment
else
    input as $pod | input.Node as $node
    | if $file == "envoy" then $pod | bootstrap($node) else {
        address: {socket_address: {address: $node.Address, port_value: (env.GRPC_PORT | tonumber)}},
        health_check_config: {port_value: (env.CLIENT_URL | split(":")[-1] | tonumber)}
    } | assignment end
end
