# Fail if this image lacks a program that pods need, or if its Consul refuses the configuration of the agents.
#   IMAGE, PROGRAMS  the setting image, and the names of the programs
#   CONFIG_DIR  the configuration of the servers and of the clients
set -u
. library.sh

main() {
    local name file said missing=''
    for name in $PROGRAMS; do
        command -v "$name" >/dev/null || missing="$missing $name"
    done
    [ -z "$missing" ] || fail "image = $IMAGE cannot be used: it lacks these programs:$missing. No agent was changed." \
        "Add them to the image, or use HashiCorp's: docs/reference/versions.md."
    for file in "$CONFIG_DIR"/*.json; do
        # Agents get their address as an argument. Without one, Consul refuses a pod that has several.
        said=$(echo '{"bind_addr": "127.0.0.1"}' | consul validate -config-format=json "$file" /dev/stdin 2>&1) ||
            fail "Consul refuses ${file##*/}: $said"
    done
}

main
