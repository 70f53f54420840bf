# Read CoreDNS's Corefile, and find the server block $BLOCK in it. Both stay JSON strings, in which a line ends with \n.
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

# Set `corefile`, `others` to the Corefile without the block, and `imported` to the server blocks in coredns-custom except
# that of the key $OWN_KEY. Set `found` to the ConfigMap coredns, or to the error.
read_corefile() {
    found=$(api "$CONFIG_MAP-custom" 2>&1) || case $found in *'error: 404'*) ;; *) return 1 ;; esac
    imported=$(printf '%s\n' "$found" | grep -vF "    \"$OWN_KEY\": " | sed -n 's/^    "[^"]*\.server": "\(.*\)",\{0,1\}$/\1/p')
    found=$(api "$CONFIG_MAP" 2>&1) || return
    corefile=$(field Corefile)
    [ "$corefile" ] || { found="it has no Corefile"; return 1; }
    others='\n'$corefile
    case $others in *'\n'"$BLOCK"*) others=${others%%'\n'"$BLOCK"*}'\n'${others#*'\n'"$BLOCK"} ;; esac
    others=${others#'\n'}
}

# `serves TEXT…`: succeed if a block in the texts serves $DOMAIN. A block's zones are the words outside of braces.
serves() {
    printf '%s\n' "$@" | sed 's/\\n/\n/g; s/\\[tr"]/ /g' | sed 's/#.*//; s/[{}]/ & /g; s/,/ /g' |
        awk '{ for (i = 1; i <= NF; i++) if ($i == "{") depth++; else if ($i == "}") depth--; else if (!depth) print $i }' |
        grep -qiE "^(dns://)?$DOMAIN\.?(:53)?\$"
}

# CoreDNS does not start with two blocks for one zone.
TAKEN="CoreDNS has another block for $DOMAIN, in the ConfigMap coredns or coredns-custom. Remove that block, or set"
TAKEN="$TAKEN clusterDns to manual. If the block is this stack's, set clusterDns to none for one update"

fail() {
    echo "$1: docs/dns.md"
    exit 1
}
