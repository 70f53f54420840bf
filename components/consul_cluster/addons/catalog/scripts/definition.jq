# Print the pod's service definition, https://developer.hashicorp.com/consul/api-docs/agent/service#register-service.
# The input is what annotations.jq prints. $id, $status and $maintenance are those of register.sh.

def host($port): (env.POD_IP | if contains(":") then "[\(.)]" else . end) + ":\($port)";
def check($check_id; $name): {CheckID: $check_id, Name: $name, Status: $status, Interval: "2s", Timeout: "2s"};

# If the pod ends without deregistering, another pod may get its address and pass the other checks.
def sidecar_check: {CheckID: "\($id):sidecar", Name: "Sidecar", Status: "passing", TTL: "1m", DeregisterCriticalServiceAfter: "1m"};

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

def application_checks:
    .checks | to_entries[] | check($id + (if .key > 0 then ":\(.key)" else "" end); "Application") + (.value | target + as_probe);

{
    ID: $id,
    Name: env.SERVICE,
    Address: env.POD_IP,
    Tags: .tags,
    Meta: (.meta + {"pod-name": env.POD_NAME, "k8s-namespace": env.POD_NAMESPACE}),
    Checks: [application_checks, in_maintenance, sidecar_check]
} + (.ports | if .[0].name then {Ports: (map({Name: .name, Port: .number}) | .[0].Default = true)} else {Port: .[0].number} end)
