# Keep the server block $BLOCK in CoreDNS's Corefile, and remove it when the Deployment $DEPLOYMENT is deleted:
# docs/adr/0039-a-pod-edits-the-corefile.md. $BLOCK and the Corefile stay JSON strings, in which a line ends with \n.
set -u

# `api PATH OPTION…`: call Kubernetes' API at its address, which needs no DNS. The answer has each field on a line.
api() {
    case $KUBERNETES_SERVICE_HOST in *:*) host="[$KUBERNETES_SERVICE_HOST]" ;; *) host=$KUBERNETES_SERVICE_HOST ;; esac
    url="https://$host:$KUBERNETES_SERVICE_PORT$1?pretty=true"
    shift
    { printf 'Authorization: Bearer '; cat "$ACCOUNT_DIR/token"; } |
        curl --silent --show-error --fail --max-time 5 --cacert "$ACCOUNT_DIR/ca.crt" --header @- "$@" "$url"
}

# `field NAME`: print a string of the ConfigMap's data or metadata.
field() {
    printf '%s\n' "$found" | sed -n "s/^    \"$1\": \"\(.*\)\",\{0,1\}\$/\1/p"
}

# Set `corefile`, and `others` to the same without the block.
read_corefile() {
    found=$(api "$CONFIG_MAP") || return
    corefile=$(field Corefile)
    [ "$corefile" ] || { echo "The ConfigMap has no Corefile" >&2; return 1; }
    others='\n'$corefile
    case $others in *'\n'"$BLOCK"*) others=${others%%'\n'"$BLOCK"*}'\n'${others#*'\n'"$BLOCK"} ;; esac
    others=${others#'\n'}
}

# `write_corefile TEXT`: Kubernetes refuses it if somebody has changed the ConfigMap after `read_corefile`.
write_corefile() {
    printf '{"metadata":{"resourceVersion":"%s"},"data":{"Corefile":"%s"}}' "$(field resourceVersion)" "$1" |
        api "$CONFIG_MAP" --output /dev/null --request PATCH --header 'Content-Type: application/merge-patch+json' \
            --data-binary @/dev/fd/3 3<&0
}

# Succeed if another block serves the domain. CoreDNS does not start with two.
is_taken() {
    printf '%s\n' "$others" | sed 's/\\n/\n/g; s/\\[tr]/ /g' | sed 's/#.*//' | grep '[{,]' |
        grep -qiE "(^|[ ,/])$DOMAIN\.?(:53)?([ ,{]|\$)"
}

# Add the block if it is missing; `added` is then set.
add_block() {
    read_corefile || return
    ! is_taken || give_up "The Corefile has another block for $DOMAIN. Remove that block, or set clusterDns to manual"
    [ "$corefile" = "$others" ] || return 0
    write_corefile "$BLOCK$others" && added=yes && echo "Added the block for $DOMAIN to the Corefile"
}

remove_block() {
    for _ in 1 2 3; do
        read_corefile && { [ "$corefile" = "$others" ] || write_corefile "$others"; } && return
        sleep 1
    done
    return 1
}

# Without the block, because a pod that waits for its restart could not remove it.
give_up() {
    remove_block
    echo "$1"
    exit 1
}

# The block stays if only the pod ends, for example in a drain.
stop() {
    deployment=$(api "$DEPLOYMENT" --retry 2 2>&1)
    case $deployment in *'"deletionTimestamp": '* | *'error: 404'*) remove_block || exit ;; esac
    exit 0
}

# `pause SECONDS`: sleep, but handle a signal at once.
pause() {
    sleep "$1" &
    wait $!
}

# Each query reaches a random pod of CoreDNS.
resolves() {
    for _ in $(seq 20); do
        timeout 5 nslookup "consul.service.$DOMAIN." 2>&1 | grep -q '^Name:' || return
    done
}

trap stop TERM
added='' deadline=$(($(date +%s) + TIMEOUT))
until add_block; do
    [ "$(date +%s)" -lt "$deadline" ] ||
        give_up "Cannot change the Corefile in kube-system/coredns. For another DNS, set clusterDns to manual"
    pause 2
done
[ -z "$added" ] || echo "Waiting up to $TIMEOUT s until CoreDNS has loaded it"
until [ -z "$added" ] || resolves; do
    [ "$(date +%s)" -lt "$deadline" ] || give_up "consul.service.$DOMAIN does not resolve after $TIMEOUT s. If the \
Corefile lacks the line reload, add it. If the nodes have a DNS cache, set clusterDns to manual: docs/dns.md"
    pause 2
done
touch "$READY_FILE"
# An upgrade of Kubernetes may write a new Corefile.
while :; do
    pause 30
    add_block
done
