# Print a transaction on each line, which together give the node $NODE the wanted instances; nothing if it has them.
# The inputs are what instances.jq prints, the node's services, and its checks. https://developer.hashicorp.com/consul/api-docs/txn

def service: {ID, Service, Address, Port: (.Port // 0), Tags: (.Tags // []), Meta: (.Meta // {})};
def status: if .ready then "passing" else "critical" end;

def set_node: {Node: {Verb: "set", Node: {Node: env.NODE, Address: "127.0.0.1", Meta: {"external-source": "kubernetes"}}}};
def set_service: {Service: {Verb: "set", Node: env.NODE, Service: (service + {Weights: {Passing: 1, Warning: 1}})}};
def set_check: select(has("ready")) | {Check: {Verb: "set", Check: {
    Node: env.NODE, CheckID: .ID, Name: "Kubernetes readiness", ServiceID: .ID, ServiceName: .Service, Status: status
}}};
def delete_service: {Service: {Verb: "delete", Node: env.NODE, Service: {ID, Service}}};
def delete_check: {Check: {Verb: "delete", Check: {Node: env.NODE, CheckID}}};

# INDEX would copy its result at each step in jq 1.6.
def by(key): map({key: key, value: .}) | from_entries;

[inputs] as [$wanted, $node, $checks] | ($node.Services // []) as $live
| ($live | by(.ID)) as $services | ($checks | by(.CheckID)) as $checks | ($wanted.instances | by(.ID)) as $instances
| [
    select($node.Node == null and $wanted.instances != []) | [set_node]
] + [
    # An instance and its check go into one transaction: without a check, it would be healthy.
    ($wanted.instances[] | if service != ($services[.ID] | service) then [set_service, set_check]
        else select(status != $checks[.ID].Status) | [set_check] | select(. != []) end),
    # A check of somebody else could make all instances unhealthy.
    ($checks[] | select(.CheckID != .ServiceID) | [delete_check]),
    # A Service with a wrong annotation keeps its instances, unless their name has been reserved.
    ($live[] | .Meta["k8s-namespace"] as $namespace | select($instances[.ID]
        or $wanted.problems["\($namespace)/\(.Meta["k8s-service"])"] and (.Service | may_be_used_in($namespace)) | not) | [delete_service])
]
# Consul allows 128 operations and 512 KiB.
| (map(tojson | utf8bytelength) | max // 1 | [50, (400000 / . | floor)] | min) as $most
| range(0; length; $most) as $first | .[$first:$first + $most] | add
