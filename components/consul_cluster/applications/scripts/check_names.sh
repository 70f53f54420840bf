# Wait until Kubernetes' DNS resolves Consul's names by the block. After $TIMEOUT seconds, print the reason and fail.

# Each query reaches a random pod of CoreDNS. Consul's image with the suffix -ubi has no nslookup.
resolves() {
    for _ in $(seq 20); do
        timeout 5 getent ahosts "consul.service.$DOMAIN." >/dev/null || return
    done
}

deadline=$(($(date +%s) + TIMEOUT))
while :; do
    if ! read_corefile; then
        reason="Cannot read the ConfigMap coredns in kube-system ($found). For another DNS, set clusterDns to manual"
        case $found in *'error: 404'*) fail "$reason" ;; esac
    elif serves "$others" "$imported"; then
        fail "$TAKEN"
    elif [ "$corefile" = "$others" ]; then
        reason="The block was not added to the Corefile. If others manage it, set clusterDns to manual"
    elif resolves; then
        echo "consul.service.$DOMAIN resolves"
        exit 0
    else
        reason="consul.service.$DOMAIN does not resolve after $TIMEOUT s. If the Corefile lacks the line reload, restart"
        reason="$reason CoreDNS. If the nodes have a DNS cache, set clusterDns to manual"
    fi
    [ "$(date +%s)" -lt "$deadline" ] || fail "$reason"
    sleep 2
done
