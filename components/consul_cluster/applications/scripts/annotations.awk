# Functions that read the pod's address and annotations from the environment. annotation_rules.py describes their forms.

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

# The same for items that contain no comma: both commas and line breaks separate them.
function plain_list(text, items) {
    gsub(/\n/, ",", text)
    return list(text, items)
}

function key(item) { return trimmed(substr(item, 1, index(item, "=") - 1)) }
function value(item) { return trimmed(substr(item, index(item, "=") + 1)) }

function host(port) { return (index(ENVIRON["POD_IP"], ":") ? "[" ENVIRON["POD_IP"] "]" : ENVIRON["POD_IP"]) ":" port }

# If the pod ends without deregistering, another pod may get its address and pass the other checks.
function sidecar_check(id) {
    return "{\"CheckID\":" quoted(id ":sidecar") ",\"Name\":\"Sidecar\",\"Status\":\"passing\"," \
        "\"TTL\":\"1m\",\"DeregisterCriticalServiceAfter\":\"1m\"}"
}

function first_port(    ports) {
    plain_list(ENVIRON["PORT"], ports)
    return value(ports[1])
}

# Fill `check` with the `kind` (tcp, http, https or grpc), the `port` and the `path` of the application's check.
function read_check(check,    text, parts) {
    text = trimmed(ENVIRON["CHECK"])
    check["path"] = index(text, "/") ? substr(text, index(text, "/")) : ""
    split(tolower(substr(text, 1, length(text) - length(check["path"]))), parts, ":")
    check["port"] = parts[2] != "" ? parts[2] : first_port()
    check["kind"] = parts[1] != "" ? parts[1] : check["path"] != "" ? "http" : "tcp"
}
