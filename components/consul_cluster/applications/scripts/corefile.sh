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

# Set `found` to the ConfigMap or to the error, `corefile`, and `others` to the Corefile without the block.
read_corefile() {
    found=$(api "$CONFIG_MAP" 2>&1) || return
    corefile=$(field Corefile)
    [ "$corefile" ] || { found="it has no Corefile"; return 1; }
    others='\n'$corefile
    case $others in *'\n'"$BLOCK"*) others=${others%%'\n'"$BLOCK"*}'\n'${others#*'\n'"$BLOCK"} ;; esac
    others=${others#'\n'}
}

# Succeed if another block serves $DOMAIN. CoreDNS does not start with two.
is_taken() {
    printf '%s\n' "$others" | sed 's/\\n/\n/g; s/\\[tr]/ /g' | sed 's/#.*//' | grep '[{,]' |
        grep -qiE "(^|[ ,/])$DOMAIN\.?(:53)?([ ,{]|\$)"
}
