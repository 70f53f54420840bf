# Give the instances of the mesh the readiness of their pods, and delete those of dead pods: mesh/README.md, The mesh sync.
#   $1  readiness.jq
#   $2…  a command that runs beside this program
#   NAMESPACES, SERVICE  where Envoys run, and the Service that selects them in each of these namespaces
#   MESH_NAMESPACES  those of them with applications, between commas
#   NODE_PREFIX  the prefix of the nodes' names in the catalog
#   SERVERS  the IP address of the servers' Service, so that health does not depend on DNS
#   STATUS_PORT  where Envoy reports the result of consul-cluster/check
#   WORK  a directory. It has the file ready while rounds succeed. rounds.sh has further variables
set -u
. library.sh
. ../rounds.sh

READINESS=$1
SLICES="/apis/discovery.k8s.io/v1/endpointslices?labelSelector=kubernetes.io/service-name=$SERVICE&pretty=false"
OWN=node-meta=mesh-sync:true

# Write a line `URL STATUS` into the file answers for each Envoy in the file urls.
ask_envoys() {
    local answers
    while sleep 1; do
        answers=$(sed 's/.*/url = "&"\noutput = \/dev\/null/' urls | { [ ! -s urls ] || curl --config - --silent --globoff --noproxy '*' \
            --parallel --parallel-immediate --max-time 3 --write-out '%{url} %{http_code}\n' 2>/dev/null; } | sort)
        [ "$answers" = "$(cat answers)" ] || { echo "$answers" >answers.new && mv answers.new answers && wake; }
    done
}

# `round SECONDS`: the catalog is read first. So if the other pod has written something newer, the check-and-set fails.
round() {
    local line seconds="$1"
    set -- --max-time "$seconds" --connect-timeout $((seconds / 2)) --connect-to "::$(bracketed "$SERVERS"):"
    rm -f nodes checks
    request "$CONSUL_HTTP_ADDR/v1/catalog/nodes?$OWN" --output nodes "$CONSUL_HTTP_ADDR/v1/health/state/any?$OWN" --output checks \
        --fail-early "$@" || { grep -hs '^[a-zA-Z]' nodes checks; return 1; }
    call_kubernetes "$SLICES" --max-time "$seconds" >slices &&
        jq --null-input --raw-output --compact-output --rawfile answers answers "$READINESS" nodes checks slices orphans >plan || return
    sed -n 1p plan >orphans
    sed -n '2s/ /\n/g; 2{/./p}' plan >urls.new && mv urls.new urls
    for line in $(seq 3 "$(wc -l <plan)"); do
        send PUT txn "$(sed -n "${line}p" plan)" "$@" || return
    done
}

main() {
    cd "$WORK" && rm -f ready woken || return
    true >urls; true >answers
    echo '{}' >orphans
    trap exit TERM
    shift
    "$@" &
    { follow_kubernetes "$SLICES" & ask_envoys; } | work Readiness &
    wait
}

main "$@"
