# Print the pod's bodies for https://developer.hashicorp.com/consul/api-docs/catalog#register-entity. Envoy's is the last.
# The input is what annotations.jq prints, and $id is the instance's ID. The mesh sync sets the status of the checks, by their Type.

def mesh_port: env.MESH_PORT | tonumber;

def readiness:
    if env.PUBLIC_ADDRESS then {Type: "pod-group", Name: "A gateway is ready", Status: "passing"}
    elif env.CHECK // "" | test("\\S") then {Type: "pod-check", Name: "Application", Status: "critical"}
    else {Type: "pod-readiness", Name: "Kubernetes readiness", Status: "critical"} end;

def checks: (readiness + {CheckID: .ID, Notes: "\(env.POD_NAMESPACE)/\(env.POD_NAME) \(env.POD_IP)"}),
    (select((.Proxy.LocalServicePort // .Port) == 0)
        | {CheckID: "\(.ID):closed", Name: "Takes calls", Status: "critical", Notes: "The pod has no port, only outbound traffic"});

# The header that names one of several ports passes only TCP listeners.
def tcp: {Config: {protocol: "tcp"}};

def upstream: {DestinationType: "service", DestinationName: .name}
    + if .socket then {LocalBindSocketPath: .socket} + tcp else {LocalBindAddress: .address, LocalBindPort: .port} end;

def proxy($port): {DestinationServiceName: env.SERVICE, DestinationServiceID: $id, LocalServicePort: $port}
    + {Upstreams: (reduce (.upstreams[] | upstream) as $each ([]; . - [$each] + [$each]))}
    + if .socket then {LocalServiceSocketPath: .socket} + tcp else {LocalServiceAddress: "127.0.0.1"} end
    + if .transparent then {Mode: "transparent"} else {} end;

# Consul allows no `Ports` in the mesh.
def named_ports: if .socket then {TaggedAddresses: (.ports | map({"port-\(.name)": {Address: env.POD_IP, Port: .number}}) | add)} else {} end;

def application: (.ports[0].number // 0) as $port
    | {Tags: .tags, Meta: (.meta + {"pod-name": env.POD_NAME, "k8s-namespace": env.POD_NAMESPACE})} + ({Port: $port} + named_ports, {
        ID: "\($id)-sidecar-proxy", Service: "\(env.SERVICE)-sidecar-proxy", Kind: "connect-proxy", Port: mesh_port, Proxy: proxy($port)
    });

def gateway: {Kind: env.GATEWAY_KIND, Port: mesh_port, Meta: {"pod-name": env.POD_NAME}}
    + if env.PUBLIC_ADDRESS then {TaggedAddresses: {wan: {Address: env.PUBLIC_ADDRESS, Port: mesh_port}}} else {} end
    # For `kubectl port-forward`, which connects to the loopback.
    + if env.GATEWAY_KIND == "api-gateway" then {Proxy: {Config: {envoy_gateway_bind_addresses: {loopback: {Address: "127.0.0.1"}}}}}
      else {} end;

{ID: $id, Service: env.SERVICE, Address: env.POD_IP, Weights: {Passing: 1, Warning: 1}}
    + if env.GATEWAY_KIND then gateway else application end
| {Node: env.NODE, SkipNodeUpdate: true, Service: ., Checks: [checks + {ServiceID: .ID}]}
