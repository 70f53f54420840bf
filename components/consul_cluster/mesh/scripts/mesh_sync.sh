# Give the instances of the mesh the readiness of their pods, and delete those of dead pods: mesh/README.md, The mesh sync.
#   $1  readiness.jq
#   NAMESPACES, SERVICE  where Envoys run, and the Service that selects them in each of these namespaces
#   NODE_PREFIX  the prefix of the nodes' names in the catalog
#   SERVERS  the IP address of the servers' Service, so that health does not depend on DNS
#   STATUS_PORT  where Envoy reports the result of consul-cluster/check
#   ACCOUNT_DIR  the pod's access to Kubernetes
#   TIMEOUT  the seconds of a watch
#   WORK  a directory. It has the file ready while rounds succeed
set -u
. library.sh

READINESS=$1
SLICES="/apis/discovery.k8s.io/v1/endpointslices?labelSelector=kubernetes.io/service-name=$SERVICE&pretty=false"
OWN=node-meta=mesh-sync:true

# Request a round. At most one request waits, so that the pipe cannot fill.
wake() { [ -e woken ] || { true >woken; echo; }; }

# The round at the start of each watch finds what has changed in the catalog, for example by a restore.
follow_slices() {
    while :; do
        wake
        call_kubernetes "$SLICES&watch=true&timeoutSeconds=$TIMEOUT" --no-buffer --max-time $((TIMEOUT + 5)) \
            --header "Accept: application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1" 2>watch.error | while read -r _; do wake; done
        [ ! -s watch.error ] || back_off 3 2
    done
}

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

# A short time limit finds a lost server soon. It grows with each failure, in case the server is only busy.
work() {
    local failures said
    while read -r _; do
        failures=0
        until rm -f woken; said=$(round $((failures < 9 ? 3 + 3 * failures : 30)) 2>&1 </dev/null); do
            case $said in *"index is stale"*) back_off 0 1; continue ;; esac
            echo "A round has failed, trying again: $(one_line "$said" | cut -c -400)"
            rm -f ready
            back_off "$failures" 4
            failures=$((failures + 1))
        done
        [ -e ready ] || { true >ready; echo "The catalog is up to date"; }
    done
}

main() {
    cd "$WORK" && rm -f ready woken || return
    true >urls; true >answers
    echo '{}' >orphans
    trap exit TERM
    { follow_slices & ask_envoys; } | work &
    wait
}

main
