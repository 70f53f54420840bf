# Send the pod's outgoing TCP connections to Envoy: docs/how-to/addons/transparent-proxy.md.
# `consul connect redirect-traffic` needs an agent, and would also redirect probes.
#   $1, $2  Envoy's port, and the group of the sidecars
#   POD_IP, MESH, MESH_LABEL  the pod's address, and its annotation and label consul-cluster/mesh
set -u
. library.sh

main() {
    local iptables=iptables
    # A debug copy has this container too, but its Envoy forwards nothing.
    [ "$MESH_LABEL" = true ] && echo "$MESH" | tr , '\n' | grep -qix '[[:space:]]*transparent[[:space:]]*' || return 0
    case $POD_IP in *:*) iptables=ip6tables ;; esac
    set -- OUTPUT --table nat ! --out-interface lo --protocol tcp ! --dport 53 --match owner ! --gid-owner "$2" --jump REDIRECT --to-ports "$1"
    $iptables --check "$@" 2>/dev/null || $iptables --append "$@" ||
        fail "Cannot redirect the pod's calls. The image needs $iptables, and the node's kernel needs nftables:" \
            "docs/how-to/addons/transparent-proxy.md"
}

main "$@"
