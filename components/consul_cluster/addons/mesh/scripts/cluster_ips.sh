# Tell Consul the cluster IPs of its services, for transparent proxies: mesh/README.md, Transparent proxies.
#   $1  cluster_ips.jq
#   MESH_NAMESPACES  the namespaces of the mesh, between commas. rounds.sh has further variables
#   KINDS  the kinds of config entries that give a name a virtual IP, between commas
#   STACK_MARK  `managed-by` in the Meta of the stack's entries
#   WORK  a directory, in which this program makes its own
set -u
. library.sh
. ../rounds.sh

ASSIGNMENTS=$1
SERVICES="/api/v1/namespaces/{$MESH_NAMESPACES}/services?pretty=false"
SLICES="/apis/discovery.k8s.io/v1/namespaces/{$MESH_NAMESPACES}/endpointslices?pretty=false"
TRANSPARENT='catalog/services?stale&filter=ServiceProxy.Mode==transparent'

# `hash_of FILE`: services without addresses do not count, because Jobs come and go.
hash_of() { fingerprint "$(sed '/\[]}$/d' "$1")"; }

# Consul cannot list the addresses, so the file sent has the lines that this pod has written.
assign() {
    local body
    sort wanted sent sent | uniq -u >changed
    sort wanted sent | uniq -d >same && mv same sent
    while read -r _ body; do send PUT internal/service-virtual-ip "$body" "$@" || return; done <changed
    mv wanted sent
}

# Running Envoys get new addresses only with a change of a config entry, so write their hash into the Meta of proxy-defaults.
# An unknown hash there means that Consul may have other addresses, as after a restore.
publish() {
    local entry old new
    entry=$(ask config/proxy-defaults '.[0] // {Kind: "proxy-defaults", Name: "global", Meta: {"managed-by": env.STACK_MARK}}') || return
    old=$(pick "$entry" '.Meta["cluster-ips"]') new=$(hash_of wanted)
    among "$old" "$new $(hash_of sent)" || true >sent
    assign "$@" || return
    [ "$old" = "$new" ] ||
        send PUT "config?cas=$(pick "$entry" '.ModifyIndex // 0')" "$(pick "$entry" --arg new "$new" '.Meta["cluster-ips"] = $new')" "$@"
}

round() {
    local nodes
    set -- --max-time "$1" --fail-early
    nodes=$(ask 'catalog/nodes?node-meta=mesh-sync:true' 'map(.Node) | join(",")') || return
    [ "$nodes" ] || return 0
    call "catalog/node-services/{$nodes}?filter=Kind==%22connect-proxy%22" "$@" >proxies && call "config/{$KINDS}" "$@" >entries &&
        call_kubernetes "$SERVICES" "$@" >services && call_kubernetes "$SLICES" "$@" >slices &&
        jq --null-input --raw-output --slurpfile nodes proxies --slurpfile entries entries --slurpfile services services \
            --slurpfile slices slices "$ASSIGNMENTS" >wanted && publish "$@" && sleep 0.5
}

main() {
    rm -rf "$WORK/cluster-ips" && mkdir "$WORK/cluster-ips" && cd "$WORK/cluster-ips" && touch sent || return
    # A mesh without transparent proxies needs no round. The answer is then {}, which grep recognizes more cheaply than jq.
    until await_consul "$TRANSPARENT"; grep -q : awaited; do sleep 0.5; done
    {
        follow_kubernetes "$SLICES" --parallel --parallel-max 300 --no-progress-meter &
        while sleep 0.5; do await_consul "$TRANSPARENT"; wake; done
    } | work "Cluster IPs"
}

main
