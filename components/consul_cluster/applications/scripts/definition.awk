# Print the pod's service definition, https://developer.hashicorp.com/consul/api-docs/agent/service#register-service.
# The environment has the annotations, whose forms annotation_rules.py describes.

function trimmed(text) {
    sub(/^[ \t\r\n]+/, "", text)
    sub(/[ \t\r\n]+$/, "", text)
    return text
}

function quoted(text,    i, character, result) {
    for (i = 1; i <= length(text); i++) {
        character = substr(text, i, 1)
        result = result (character == "\\" || character == "\"" ? "\\" : "") (character ~ /[\t\r]/ ? " " : character)
    }
    return "\"" result "\""
}

# Fill `items` with the lines of a text or, if it has only one, with its parts between commas. Return their number.
function list(text, items,    i, parts, total, count) {
    total = split(text, parts, text ~ /\n[ \t]*[^ \t\r\n]/ ? "\n" : ",")
    for (i = 1; i <= total; i++) if (trimmed(parts[i]) != "") items[++count] = trimmed(parts[i])
    return count + 0
}

function key(item) { return trimmed(substr(item, 1, index(item, "=") - 1)) }
function value(item) { return trimmed(substr(item, index(item, "=") + 1)) }

function check(text, port,    path, parts, host) {
    if (index(text, "/")) path = substr(text, index(text, "/"))
    if (split(tolower(substr(text, 1, length(text) - length(path))), parts, ":") > 1) port = parts[2]
    host = ENVIRON["POD_IP"]
    host = (index(host, ":") ? "[" host "]" : host) ":" port
    if (parts[1] == "grpc") return "\"GRPC\":" quoted(host path)
    # As in the probes of Kubernetes: certificates do not have the addresses of pods.
    if (parts[1] == "https") return "\"TLSSkipVerify\":true,\"HTTP\":" quoted("https://" host path)
    if (parts[1] == "http" || path != "") return "\"HTTP\":" quoted("http://" host path)
    return "\"TCP\":" quoted(host)
}

BEGIN {
    id = ENVIRON["INSTANCE"]
    printf "{\"ID\":%s,\"Name\":%s,\"Address\":%s", quoted(id), quoted(ENVIRON["SERVICE"]), quoted(ENVIRON["POD_IP"])

    n = list(ENVIRON["PORT"], ports)
    if (index(ports[1], "=")) {
        printf ",\"Ports\":[{\"Name\":%s,\"Port\":%s,\"Default\":true}", quoted(key(ports[1])), value(ports[1])
        for (j = 2; j <= n; j++) printf ",{\"Name\":%s,\"Port\":%s}", quoted(key(ports[j])), value(ports[j])
        printf "]"
    } else {
        printf ",\"Port\":%s", ports[1]
    }

    printf ",\"Tags\":["
    n = list(ENVIRON["TAGS"], tags)
    for (j = 1; j <= n; j++) printf "%s%s", (j > 1 ? "," : ""), quoted(tags[j])

    printf "],\"Meta\":{"
    n = list(ENVIRON["META"], meta)
    for (j = 1; j <= n; j++) printf "%s:%s,", quoted(key(meta[j])), quoted(value(meta[j]))
    printf "\"pod-name\":%s,\"k8s-namespace\":%s}", quoted(ENVIRON["POD_NAME"]), quoted(ENVIRON["POD_NAMESPACE"])

    printf ",\"Checks\":[{\"CheckID\":%s,\"Name\":\"Application\",\"Status\":%s,", quoted(id), quoted(ENVIRON["STATUS"])
    printf "%s,\"Interval\":\"2s\",\"Timeout\":\"2s\"},", check(trimmed(ENVIRON["CHECK"]), value(ports[1]))
    # If the pod ends without deregistering, another pod may get its address and pass the first check.
    printf "{\"CheckID\":%s,\"Name\":\"Sidecar\",\"Status\":\"passing\",", quoted(id ":sidecar")
    print "\"TTL\":\"1m\",\"DeregisterCriticalServiceAfter\":\"1m\"}]}"
}
