# Print the pod's service definition, https://developer.hashicorp.com/consul/api-docs/agent/service#register-service.
# The input is what annotations.jq prints. $role, $id, $status, $maintenance and $stopping are those of register.sh.

def host($port): (env.POD_IP | if contains(":") then "[\(.)]" else . end) + ":\($port)";
def check($check_id; $name): {CheckID: $check_id, Name: $name, Status: $status, Interval: "2s", Timeout: "2s"};

# If the pod ends without deregistering, another pod may get its address and pass the other checks.
def sidecar_check: {CheckID: "\($id):sidecar", Name: "Sidecar", Status: "passing", TTL: "1m", DeregisterCriticalServiceAfter: "1m"};

# A check that stays critical, if the pod takes no calls.
def closed($owner): select($stopping != "" or .ports == [])
    | {CheckID: "\($owner):closed", Name: "Takes calls", TTL: "8760h",
       Notes: "The pod only calls others: it has no port, or it is stopping"};

# With this ID, Consul takes the check for its own, and `consul maint -disable` removes it.
def in_maintenance: select($maintenance != "")
    | {CheckID: "_service_maintenance:\($id)", Name: "Service Maintenance Mode", TTL: "8760h", Notes: $maintenance};

# Consul knows the header Host only in this spelling.
def header: reduce .headers[]? as $each ({}; .[$each.name | sub("^host$"; "Host"; "i")] += [$each.value]);

# As in the probes of Kubernetes, TLS is not verified: certificates do not have the addresses of pods.
def target:
    if .kind == "tcp" then {TCP: host(.port)}
    elif .kind == "grpc" then {GRPC: (host(.port) + .path)}
    else {HTTP: "\(.kind)://\(host(.port))\(.path)", TLSSkipVerify: (.kind == "https"), Header: header} end;

def as_probe: if .container then {
    Name: "Readiness probe of \(.container)", Timeout: "\(.timeout)s", FailuresBeforeCritical: .failures, SuccessBeforePassing: .successes
} else {} end;

# In the mesh, Envoy checks the application, and the client asks Envoy.
def application_checks:
    if $role == "mesh" then check($id; "Application") + {HTTP: "http://\(host(env.STATUS_PORT))/health"}
    else .checks | to_entries[] | check($id + (if .key > 0 then ":\(.key)" else "" end); "Application") + (.value | target + as_probe) end;

# Envoy is as healthy as the instance. An alias can miss a check that a repeated registration adds, so Envoy is closed by itself.
# With IPv6, Consul's default for both addresses is ::1.
def proxy: "\($id)-sidecar-proxy" as $own | {
    Port: (env.MESH_PORT | tonumber),
    Proxy: {
        LocalServiceAddress: "127.0.0.1",
        Upstreams: (.upstreams | map({DestinationName: .name, LocalBindAddress: .address, LocalBindPort: .port}))
    },
    Checks: [closed($own), {CheckID: $own, Name: "Instance", AliasService: $id, Status: (if $maintenance == "" then $status else "critical" end)}]
};

def application: {
    Tags: .tags,
    Meta: (.meta + {"pod-name": env.POD_NAME, "k8s-namespace": env.POD_NAMESPACE}),
    Checks: [application_checks, closed($id), in_maintenance, sidecar_check]
}
    + (.ports | if .[0].name then {Ports: (map({Name: .name, Port: .number}) | .[0].Default = true)} else {Port: (.[0].number // 0)} end)
    + if $role == "mesh" then {Connect: {SidecarService: proxy}} else {} end;

# Behind a load balancer, all instances share one address, and a peer's Envoy uses only the first. So each instance checks the
# Service, not its own pod, and passes from its start.
def gateway_check:
    if env.PUBLIC_ADDRESS then check($id; "A gateway serves") + {TCP: "\(env.GATEWAY_HOST):\(env.MESH_PORT)", Status: "passing"}
    else check($id; "Envoy serves") + {HTTP: "http://\(host(env.STATUS_PORT))/health"} end;

def gateway: (env.MESH_PORT | tonumber) as $port
    | {Kind: env.GATEWAY_KIND, Port: $port, Meta: {"pod-name": env.POD_NAME}, Checks: [gateway_check, in_maintenance, sidecar_check]}
    + if env.PUBLIC_ADDRESS then {TaggedAddresses: {wan: {Address: env.PUBLIC_ADDRESS, Port: $port}}} else {} end
    # For `kubectl port-forward`, which connects to the loopback.
    + if env.GATEWAY_KIND == "api-gateway" then {Proxy: {Config: {envoy_gateway_bind_addresses: {loopback: {Address: "127.0.0.1"}}}}}
      else {} end;

{ID: $id, Name: env.SERVICE, Address: env.POD_IP} + if $role == "gateway" then gateway else application end
