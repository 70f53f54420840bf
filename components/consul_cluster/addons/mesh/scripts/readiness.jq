# Compare the catalog with the pods of the mesh: mesh/README.md, The mesh sync. mesh_sync.sh describes the variables.
# The inputs are the nodes, their checks, the EndpointSlices, and the file orphans. $answers is the file answers.
# Print the new file orphans, a line with the URLs of the Envoys to ask, and a transaction on each further line.

# A new pod may register before an EndpointSlice lists it.
def grace_seconds: 20;

def by(key): map({key: key, value: .}) | from_entries;
def bracketed: if contains(":") then "[\(.)]" else . end;

def pods: .metadata.namespace as $namespace | .endpoints[]? | select(.targetRef.uid and .nodeName) | .conditions + {
    name: "\($namespace)/\(.targetRef.name)", uid: .targetRef.uid[:8], node: (env.NODE_PREFIX + .nodeName), address: .addresses[0]
};

def namespace: .Notes | split("/")[0];
def deployment: split(" ")[0] | split("-")[:-2];
def url: .pod | "http://\(.address | bracketed):\(env.STATUS_PORT)/health#\(.uid)";
def is_unready: .pod and (.pod.ready or .pod.terminating | not);
def is_application: .pod.name | split("/")[0] | IN(env.MESH_NAMESPACES | split(",")[]);

# The annotation consul-cluster/check replaces readiness. A ready pod has passed it, because it is a part of Envoy's readiness.
def needs_answer: .Type == "pod-check" and is_unready;

# Kubernetes may report a stopping pod before its ready successor, if they are in different EndpointSlices.
def awaits_successor($service): .Status == "passing" and .pod.serving and any($service[]; is_unready)
    and all($service[]; .pod.ready or is_unready and .Status == "passing" | not);

# Why an instance gets no calls, or "". $service has the checks of all instances of its service.
def problem($service; $pods; $codes):
    # Behind a load balancer, all mesh gateways share one address, and a peer's Envoy uses only the first instance.
    if .Type == "pod-group" then (.Notes | deployment) as $own
        | if any($pods[]; .ready and (.name | deployment) == $own) then "" else "No pod of the gateway is ready" end
    elif .pod == null then "Kubernetes lists no such pod with the label of the mesh"
    elif .pod.terminating then if awaits_successor($service) then "" else "The pod is stopping" end
    elif .pod.ready then ""
    elif needs_answer and $codes[url][1] == "200" then ""
    elif needs_answer and $codes[url] == null and .Status == "passing" then ""
    else "The pod is not ready" end;

def check: {Node, CheckID, Name, Type, Notes, ServiceID, ServiceName, ModifyIndex};
def set_check: (if .problem == "" then "passing" else "critical" end) as $status | select(.Status != $status)
    | {Check: {Verb: "cas", Check: (check + {Status: $status, Output: .problem})}};
def delete_instance: {Service: {Verb: "delete", Node, Service: {ID: .ServiceID, Service: .ServiceName}}};
def create_node: {Node: {Verb: "cas", Node: {Node: ., Address: "127.0.0.1", Meta: {"external-source": "kubernetes", "mesh-sync": "true"}}}};
def delete_node: {Node: {Verb: "delete", Node: {Node: .}}};

[inputs] as [$nodes, $all_checks, $list, $known]
| (env.NAMESPACES | split(" ")) as $namespaces
| ($list.items | map(select(.metadata.namespace | IN($namespaces[])))) as $slices
# A Service has a slice also without pods. If somebody has deleted the Service, its pods must not count as dead.
| ($namespaces - [$slices[].metadata.namespace]) as $unknown
| ([$slices[] | pods] | by("\(.node)/\(.name)-\(.uid)")) as $pods
| ($answers | split("\n") | map(split(" ") | select(. != [])) | by(.[0])) as $codes
| ($all_checks | map(select((.Type | startswith("pod-")) and (.Notes | contains("/")) and (namespace | IN($unknown[]) | not))
    | .pod = $pods["\(.Node)/\(namespace)/\(.ServiceID | rtrimstr("-sidecar-proxy"))"])) as $checks
# Also ask unready pods that have not registered, except gateways. A registration starts no round, but a changed answer does.
| ([{pod: $pods[]} | select(is_unready and is_application) | url] - [$checks[] | select(is_unready) | url]) as $unregistered
| ([$pods[].node] | unique) as $used
| ([($checks[] | select(.pod == null) | delete_instance), (([$nodes[].Node] - $used - ([$all_checks[].Node] | unique))[] | delete_node)]
    | map({key: tojson, value: ($known[tojson] // now)})) as $orphans
| ($orphans | from_entries),
  ([$checks[] | select(needs_answer) | url] + $unregistered | unique | join(" ")),
  ([
      (($used - [$nodes[].Node])[] | create_node),
      # Instances that become healthy come first.
      ([$checks | group_by(.ServiceName)[] | . as $service | .[] | .problem = problem($service; $pods; $codes) | set_check]
          | sort_by(.Check.Check.Output)[]),
      ($orphans[] | select(now - .value >= grace_seconds).key | fromjson)
  ] | range(0; length; 64) as $first | .[$first:$first + 64])
