# Print a line `VERSION JSON` with the cluster IPs of each service, also if it has none: mesh/README.md, Transparent proxies.
# $nodes has the proxies of each node, $entries the config entries of each kind, and $services and $slices the lists of each namespace.

# MaximumManualVIPsPerService in Consul's agent/consul/internal_endpoint.go.
def most_addresses: 8;

def grouped(key): group_by(key) | map({key: (.[0] | key), value: .}) | from_entries;

def proxies: $nodes[].Services[]? | {
    name: .Proxy.DestinationServiceName, port: .Proxy.LocalServicePort, namespace: .Meta["k8s-namespace"], pod: .Meta["pod-name"], CreateIndex
};

# An endpoint has the name of its pod's service if the slice leads to the pod's first port in the mesh.
def endpoints($by_pod): . as $slice | .endpoints[]? | {
    ready: .conditions.ready,
    name: (first($by_pod["\($slice.metadata.namespace)/\(.targetRef.name)"][]? | select(.port | IN($slice.ports[]?.port)).name) // null)
};

# The service for a Service with these endpoints, if any. While its pods join the mesh, calls move when the first of them is ready.
def destination($own; $has_routes): . as $all
    | (if all(.name) then . else map(select(.name and .ready)) end | map(.name) | unique) as $names
    | if any($names[]; . == $own) or $has_routes and ($names != [] or $all == []) then $own
      else $names | select(length == 1)[] end;

# Consul forgets the addresses with the last instance and entry of a service. The version then changes.
def version: map(.CreateIndex) | min;

[proxies] as $proxies
| ($proxies | grouped("\(.namespace)/\(.pod)")) as $by_pod
| ($proxies + [$entries[][] | select(.Name != "*") | {name: .Name, Kind, CreateIndex}] | grouped(.name)) as $known
| ([$slices[].items[]] | grouped(.metadata | "\(.namespace)/\(.labels["kubernetes.io/service-name"])")) as $slices_of
| [
    $services[].items[] | .metadata as {$name, $namespace} | (.spec.clusterIP | select(. != null and . != "None")) as $address
    | ($known[$name] // [] | any(.Kind | IN("service-router", "service-splitter", "service-resolver"))
        and all((.namespace // $namespace) == $namespace)) as $has_routes
    | {$address, name: ([$slices_of["\($namespace)/\($name)"][]? | endpoints($by_pod)] | destination($name; $has_routes))}
]
| grouped(.name) as $addresses
| $known[] | .[0].name as $name | "\(version) \({Service: $name, ManualVIPs: [$addresses[$name][]?.address][:most_addresses]})"
