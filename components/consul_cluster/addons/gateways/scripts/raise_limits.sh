# Raise Envoy's limit of 1,024 connections and requests to each service of a gateway: gateways/README.md.
#   $1  the new limit
# The working directory has the socket of Envoy's admin interface.
set -u
. library.sh

admin() { curl --silent --fail --max-time 5 --unix-socket admin.sock "$@"; }

# `raised_limits LIMIT`: print a form with the runtime key of each limit that has Envoy's default.
raised_limits() {
    admin 'envoy/clusters?format=json' | jq --join-output --argjson limit "$1" '[.cluster_statuses[] | select(.added_via_api) | .name as $cluster
        | .circuit_breakers.thresholds[0] | {max_connections, max_requests} | to_entries[] | select(.value == 1024 and .value < $limit)
        | "circuit_breakers.\($cluster).default.\(.key)=\($limit)"] | join("&")'
}

# Envoy has no watch for its clusters.
main() {
    local form
    trap exit TERM
    while :; do
        form=$(raised_limits "$1")
        [ -z "$form" ] || printf %s "$form" | admin --data @- --output /dev/null envoy/runtime_modify
        pause 3
    done
}

main "$@"
