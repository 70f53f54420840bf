# Send the pod's outgoing TCP connections to Envoy: docs/how-to/addons/transparent-proxy.md.
# `consul connect redirect-traffic` needs an agent, and would also redirect probes.
#   $1, $2  Envoy's port, and the group of the sidecars
#   POD_IP, MESH, MESH_LABEL  the pod's address, and its annotation and label consul-cluster/mesh
set -u
. library.sh

# `with_iptables FAMILY PORT GROUP`: add the rule, unless an earlier run in this pod has added it.
with_iptables() {
    local iptables="${1}tables"
    set -- OUTPUT --table nat ! --out-interface lo --protocol tcp ! --dport 53 --match owner ! --gid-owner "$3" --jump REDIRECT --to-ports "$2"
    $iptables --check "$@" 2>/dev/null || $iptables --append "$@"
}

# `with_nft FAMILY PORT GROUP`: write the same rules in one transaction, which replaces those of an earlier run.
with_nft() {
    local chain="$1 consul-cluster output"
    nft "add table $1 consul-cluster
        add chain $chain { type nat hook output priority -100; }
        flush chain $chain
        add rule $chain meta skgid $3 return
        add rule $chain oifname != lo tcp dport != 53 redirect to :$2"
}

main() {
    local family=ip manual=docs/how-to/addons/transparent-proxy.md
    # A debug copy has this container too, but its Envoy forwards nothing.
    [ "$MESH_LABEL" = true ] && echo "$MESH" | tr , '\n' | grep -qix '[[:space:]]*transparent[[:space:]]*' || return 0
    # Envoy listens only in the family of the pod's first address. A table of the family `inet` would break the other.
    case $POD_IP in *:*) family=ip6 ;; esac
    if command -v "${family}tables" >/dev/null; then
        with_iptables "$family" "$@"
    elif command -v nft >/dev/null; then
        with_nft "$family" "$@"
    else
        fail "Cannot redirect the pod's connections: the image has neither ${family}tables nor nft." \
            "Set consul-cluster:image to an image with one of them, or list the pod's upstreams: $manual"
    fi || fail "Cannot redirect the pod's connections. The node's kernel needs nftables with NAT." \
        "Use such a node, or list the pod's upstreams: $manual"
}

main "$@"
