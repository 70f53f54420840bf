# Print for each key its instances, or the problem that keeps its Service from being registered:
# docs/how-to/addons/services.md.
# The inputs are lists of Services and of EndpointSlices. sync.sh describes the variables.

def annotation($name): .metadata.annotations["consul-cluster/" + $name] // "" | trimmed;

def refuse($name; $allowed):
    error("annotation consul-cluster/\($name) = \(annotation($name)[:200] | tojson) cannot be used; allowed: \($allowed)");

def own_name: .metadata | if env.SUFFIX == "true" then "\(.name)-\(.namespace)" else .name end;

def name: (annotation("service") | ascii_downcase) as $given | (if $given == "true" then own_name else $given end) as $name
    | if $given == "true" and ($name | length) > 63 then refuse("service"; "a shorter name than \($name), with at most 63 characters")
      elif $name | test("\\A[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?\\z") | not
      then refuse("service"; "true, false, or a name of at most 63 letters, digits and -")
      elif $given | IN("yes", "no", "on", "off", "0", "1") then refuse("service"; "true or false, unless the value is a name")
      elif $name | test("\\A(\(env.RESERVED_NAMES))\\z") then refuse("service"; "another name than \($name), which Consul uses")
      elif $name | owners == [] then refuse("service"; "another name than \($name), which the setting externalServices reserves")
      elif .metadata.namespace as $namespace | $name | may_be_used_in($namespace) | not
      then refuse("service"; "another name than \($name), which the setting serviceLogins reserves for another namespace")
      else $name end;

# The port of the Service that the annotation names, or else its first.
def port: annotation("port") as $given | (.spec.ports // []) as $ports
    | if $given == "" then $ports[0]
      else first($ports[] | select($given == .name or $given == "\(.port)"))
          // refuse("port"; "the name or the number of one of the Service's ports: "
              + ($ports | map(.name // .port | tostring) | join(", "))) end;

# Tags and meta are repeated for each instance, and a transaction has at most 512 KiB.
def short($name): annotation($name) as $text
    | if $text | length > 4000 then refuse($name; "at most 4000 characters") else $text end;

# Consul allows 64 pairs (validateMetadata in agent/structs/structs.go), and this program adds four.
def meta: (short("meta") | items) as $pairs
    | if ($pairs | length) <= 60 and ($pairs | map(pair("=").key) | unique | length) == ($pairs | length)
        and all($pairs[]; test("\\A(?!consul-)[a-zA-Z0-9_-]{1,128} *=") and (pair("=").value | utf8bytelength) <= 512)
      then $pairs | map(pair("=")) | from_entries
      else refuse("meta"; "at most 60 pairs such as version=2, team=shop. A key appears once, has letters, digits, _ and -, and does not "
          + "begin with consul-. A value has at most 512 bytes") end;

# While Kubernetes moves an endpoint, two slices may have it. A Service with two address families has slices for each.
def endpoints($slices; $port): (.spec.ipFamilies[0] // "IPv4") as $family
    | [$slices[] | select(.addressType == $family)
        | (if $port then .ports[]? | select((.name // "") == ($port.name // "")).port else 0 end) as $number
        | .endpoints[]? | {
            key: (.targetRef.name // .addresses[0]), pod: .targetRef.name, Address: .addresses[0], Port: $number,
            ready: (.conditions | .ready != false and .serving != false and .terminating != true)
        }]
    | group_by(.key) | map(max_by(.ready));

def targets($slices): port as $port | endpoints($slices; $port) as $endpoints | (annotation("address") | ascii_downcase) as $address
    | if .spec.type == "ExternalName" then error("a Service of the type ExternalName has no endpoints: use the setting externalServices")
      elif $address | IN("", "pods") then $endpoints[]
      elif $address == "load-balancer" and .spec.type == "LoadBalancer"
      then .status.loadBalancer.ingress[]? | (.ip // .hostname) | {key: ., Address: ., Port: $port.port, ready: any($endpoints[]; .ready)}
      else refuse("address"; "pods, or load-balancer for a Service of the type LoadBalancer") end;

def instances($slices): .metadata as $own | {
    Service: name,
    Tags: (short("tags") | items),
    Meta: (meta + {"external-source": "kubernetes", "k8s-namespace": $own.namespace, "k8s-service": $own.name})
} as $common | targets($slices) | $common + {ID: "\($own.namespace).\($own.name).\(.key)", Address, Port, ready}
    + {Meta: ($common.Meta + ({"pod-name": (.pod | values)} // {}))};

[inputs]
| (map(select(.kind == "EndpointSliceList").items[]) | group_by(slice_key) | by(.[0] | slice_key)) as $slices
| map(select(.kind == "ServiceList").items[] | select(is_registered)) | by(service_key)
| with_entries(.key as $key | {$key, value: (.value | try {instances: [instances($slices[$key] // [])]} catch {problem: .})})
| .external = {instances: (env.EXTERNAL | fromjson)}
