# Print the new content of the file state. Then print a transaction on each line, which together give the keys $KEYS their instances.
# The inputs are what instances.jq prints, the services and the checks that these keys have in the catalog, and the file state.
# https://developer.hashicorp.com/consul/api-docs/txn

def service: {ID, Service, Address, Port: (.Port // 0), Tags: (.Tags // []), Meta: (.Meta // {})};
def status: if .ready then "passing" else "critical" end;

def set_node: {Node: {Verb: "set", Node: {Node: env.NODE, Address: "127.0.0.1", Meta: {"external-source": "kubernetes"}}}};
def set_service: {Service: {Verb: "set", Node: env.NODE, Service: (service + {Weights: {Passing: 1, Warning: 1}})}};
def set_check: select(has("ready")) | {Check: {Verb: "set", Check: {
    Node: env.NODE, CheckID: .ID, Name: "Kubernetes readiness", ServiceID: .ID, ServiceName: .Service, Status: status
}}};
def delete_service: {Service: {Verb: "delete", Node: env.NODE, Service: {ID, Service}}};
def delete_check: {Check: {Verb: "delete", Check: {Node: env.NODE, CheckID}}};

# The lists of operations for one key. An instance and its check go into one transaction: without a check, it would be healthy.
def steps($wanted; $live): ($wanted.instances // [] | by(.ID)) as $instances
    | ($live | map(select(.ID)) | by(.ID)) as $services | ($live | map(select(.CheckID)) | by(.CheckID)) as $checks
    | ($instances[] | if service != ($services[.ID] | service) then [set_service, set_check]
        else select(status != $checks[.ID].Status) | [set_check] | select(. != []) end),
    # A check of somebody else could make all instances unhealthy.
    ($checks[] | select(.CheckID != .ServiceID) | [delete_check]),
    # A Service with a wrong annotation keeps its instances, unless their name has been reserved.
    ($services[] | .Meta["k8s-namespace"] as $namespace
        | select($instances[.ID] or $wanted.problem and (.Service | may_be_used_in($namespace)) | not) | [delete_service]);

# Consul allows 128 operations and 512 KiB.
def transactions: (map(tojson | utf8bytelength) | max // 1 | [60, (400000 / . | floor)] | min) as $most
    | range(0; length; $most) as $first | .[$first:$first + $most] | add;

[inputs] as [$wanted, $node, $checks, $state] | ([$node.Services[]?, $checks[]] | by_key) as $live
| env.KEYS | split(" ") | map({key: ., steps: [steps($wanted[.]; $live[.] // [])]})
| ($state + (map({key, value: {
        problem: $wanted[.key].problem,
        verified: (if .steps != [] then false else $live[.key] | if . then version else . end end)
    }}) | from_entries) | with_entries(select(any(.value[]; . != null)))),
  ([.[].steps[]] | [select($node.Node == null and . != []) | [set_node]] + . | transactions)
