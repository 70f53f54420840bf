# The functions that add listeners for several ports to Envoy's bootstrap: mesh/README.md, Several ports. envoy_files.jq follows.

def typed($type): {"@type": "type.googleapis.com/envoy.\($type)"} + .;

def endpoints($cluster): {cluster_name: $cluster, endpoints: [{lb_endpoints: [.]}]};

# Consul's listeners and clusters are on the same path, and have the limits and the time-outs.
def cluster_at($name):
    {$name, load_assignment: ({endpoint: {address: .}} | endpoints($name)),
     circuit_breakers: {thresholds: [{max_connections: 1000000, max_pending_requests: 1000000}]}};
def chain_to($cluster): {filters: [{name: "tcp", typed_config: ({$cluster, stat_prefix: $cluster, idle_timeout: "0s"}
    | typed("extensions.filters.network.tcp_proxy.v3.TcpProxy"))}]};

def with_proxy_header: .transport_socket = {name: "proxy", typed_config: ({
    config: {version: "V2"}, transport_socket: {name: "raw", typed_config: ({} | typed("extensions.transport_sockets.raw_buffer.v3.RawBuffer"))}
} | typed("extensions.transport_sockets.proxy_protocol.v3.ProxyProtocolUpstreamTransport"))};

# A caller's listener for one port of an upstream.
def outbound_port: "to-\(.name)-\(.port)" as $name | {
    listeners: [{$name, address: {socket_address: {address, port_value: .port}}, filter_chains: [chain_to($name)]}],
    clusters: [{pipe: {path: .socket}} | cluster_at($name) | with_proxy_header]
};

# A listener filter drops a connection whose caller has already closed its sending side. This listener and its cluster have
# buffers of one byte, so they pass on the first data before they read the end. The listener `ports` is in the same thread.
def relay: {per_connection_buffer_limit_bytes: 1} as $limit | {
    listeners: [{name: "relay", address: {pipe: {path: .socket}}, filter_chains: [chain_to("ports")]} + $limit],
    clusters: [{envoy_internal_address: {server_listener_name: "ports"}} | cluster_at("ports") + $limit]
};

# The listener that passes a call to the port in its header, or else to the first port. Without a header, it waits for the first byte.
def inbound_ports: (.ports | map(.number)) as $numbers | {
    listeners: [{
        name: "ports",
        internal_listener: {},
        listener_filters: [{name: "proxy", typed_config: ({allow_requests_without_proxy_protocol: true, disallowed_versions: ["V1"]}
            | typed("extensions.filters.listener.proxy_protocol.v3.ProxyProtocol"))}],
        listener_filters_timeout: "2s",
        continue_on_listener_filters_timeout: true,
        filter_chains: [$numbers[1:][] | {filter_chain_match: {destination_port: .}} + chain_to("port-\(.)")],
        default_filter_chain: chain_to("port-\($numbers[0])")
    }],
    clusters: [$numbers[] as $port | {socket_address: {address: "127.0.0.1", port_value: $port}} | cluster_at("port-\($port)")]
};

def several_ports: (select(.socket) | relay, inbound_ports), (.upstreams[] | select(.socket) | outbound_port);
