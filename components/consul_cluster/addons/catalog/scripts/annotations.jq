# Print what the pod's annotations say, from the variables PORT, CHECK, TAGS, META, MESH, UPSTREAMS and CONTAINERS.
# annotation_rules.py and containers.py describe their forms. A check runs every $interval seconds.

def containers: env.CONTAINERS // "" | if . == "" then [] else fromjson end;

# A port by its number, or by its name in one of the containers.
def port($containers): tostring as $given
    | if $given | test("^[0-9]+$") then $given | tonumber
      else first($containers[].ports[]? | select(.name == $given).containerPort)
          // error("no port has the name \($given | tojson) in the containers \([$containers[].name] | tojson)") end;

def ports: env.PORT // "" | plain_items | (length > 1) as $several
    | map(if contains("=") then pair("=") else {key: (if $several then . else null end), value: .} end
        | {name: .key, number: (.value | port(containers))});

def upstreams: plain_items | map(select(contains(":")) | pair(":") | {name: (.key | split(".")[0]), port: (.value | port([]))});

# The pod's host aliases lead the usual names of an upstream to the address of its first position: mesh_patches.py.
def named_upstreams: env.UPSTREAMS // "" | upstreams | map(.name) as $names
    | map(.name as $name | .address = "127.0.1.\($names | index($name) + 1)");

# Calls to one of several ports pass a socket in Envoy's folder: mesh/README.md, Several ports.
def with_sockets: map(.name) as $names | map(.name as $name | if $names | indices($name)[1] then .socket = "to-\($name).sock" else . end);

# How many checks of $seconds each fit into the time that the probe needs for $threshold results; at least $threshold.
def scaled($threshold; $seconds): [$threshold, (($threshold - 1) * (.periodSeconds // 10) / $seconds | floor) + 1] | max;

# A container's readiness probe as a check. Nothing for a command, or for another host than the pod.
def probe: . as $container | .readinessProbe // empty | (.timeoutSeconds // 1) as $timeout
    | ((.httpGet // empty
           | {kind: (.scheme // "http" | ascii_downcase), path: ("/" + (.path // "" | ltrimstr("/"))), headers: .httpHeaders, port, host}),
       (.tcpSocket // empty | {kind: "tcp", path: "", port, host}),
       (.grpc // empty | {kind: "grpc", path: (.service // "" | if . == "" then . else "/" + . end), port}))
    + {
        container: $container.name,
        $timeout,
        failures: scaled(.failureThreshold // 3; $interval + $timeout),
        successes: scaled(.successThreshold // 1; $interval)
    }
    | select((.host // "") == "") | .port |= port([$container]);

# The check of the connection. It finds a container that has ended, however many failures its probe tolerates.
def connection($port): {kind: "tcp", path: "", $port};

# The check that the annotation describes. It takes the rest from a probe with its path. With `forProbe`, Envoy connects
# to the probe's address.
def written($port): " " + . | capture(" (?<kind>[^:/]*):?(?<port>[^/]*)(?<path>.*)")
    | with_entries(select(.value != "")) | (.kind // empty) |= ascii_downcase | (.port // empty) |= (ascii_downcase | port(containers))
    | . as $given | ({kind: (if .path then "http" else "tcp" end), path: "", $port} + .) as $own
    | [containers[] | probe? | select(.path == $own.path and if .kind | startswith("http") then $own.kind | startswith("http")
        else .kind == $own.kind and .port == $own.port end) | select(.port == ($given.port // .port))]
    | if . == [] then [$own] else min_by(.port != $own.port) + $given | [., connection(.port) + {forProbe: true}] end;

def encoded($pattern): split("") | map(if test($pattern) then @uri else . end) | join("");

# A path as the kubelet sends it (formatURL in Kubernetes' pkg/probe/http/request.go).
# If a % starts no escape, the kubelet cannot parse the path, and escapes %, ? and # too.
def escaped:
  if test("(^[^?#]*|#.*)%(?![0-9a-fA-F]{2})") then encoded("[%?#]") else split("#")[0] // "" end
  | encoded("[^!-~]|[\"<>\\\\^`{|}]");

ports as $ports
| {
    $ports,
    tags: (env.TAGS // "" | items),
    meta: (env.META // "" | items | map(pair("=")) | from_entries),
    upstreams: ((env.MESH // "" | upstreams | map(.address = "127.0.0.1")) + named_upstreams | with_sockets),
    socket: (if $ports[1] then "ports.sock" else null end),
    transparent: (env.MESH // "" | ascii_downcase | plain_items | any(. == "transparent")),
    checks: (env.CHECK // "" | trimmed
        | if $ports == [] then [] elif . == "" then [connection($ports[0].number), (containers[] | probe)] else written($ports[0].number) end
        | map(if .kind | startswith("http") then .path |= escaped else . end))
}
