# Keep Consul's server block in CoreDNS's Corefile, or check it: docs/adr/0039-a-pod-edits-the-corefile.md.
#   $1  `keep` the block until the Deployment is deleted; `resolve` waits until names resolve; `zone` fails if the zone has a block
#   BLOCK, DOMAIN  the block as the content of a JSON string, and its zone
#   OWN_KEY  the stack's key in the ConfigMap coredns-custom, if it has one
#   CONFIG_MAP, DEPLOYMENT  the paths of the ConfigMap coredns and of this pod's Deployment in Kubernetes' API
#   TIMEOUT  how long a check waits
set -u
. library.sh

# The exit code of an attempt that `retry` does not repeat.
REFUSED=3

# CoreDNS does not start with two blocks for one zone.
TAKEN="CoreDNS has another block for $DOMAIN, in the ConfigMap coredns or coredns-custom. Remove that block, or set clusterDns to \
manual. If the block is this stack's, set clusterDns to none for one update"

# Print JSON: the `version` and the `text` of the Corefile, the text of `others` without the block, and whether they have `taken` the
# zone. A block's zones are the words outside of braces.
read_corefile() {
    local custom own
    custom=$(call_kubernetes "$CONFIG_MAP-custom" 2>&1) || case $custom in *'error: 404'*) custom='{}' ;; *) fail "$custom" ;; esac
    own=$(call_kubernetes "$CONFIG_MAP" 2>&1) || fail "$own"
    pick "$own$custom" --null-input '
        def zones: foreach (split("\n")[] | sub("#.*"; "") | scan("[{}]|[^\\s{},\"]+")) as $word
            (0; . + ({"{": 1, "}": -1}[$word] // 0); select(. == 0) | $word);
        ("\"\(env.BLOCK)\"" | fromjson) as $block | input as $own | ($own.data.Corefile // "") as $text
        | ("\n" + $text | split("\n" + $block) | [.[0], (.[1:] | select(. != []) | join("\n" + $block))] | join("\n")[1:]) as $others
        | [$others, (input.data // {} | to_entries[] | select((.key | endswith(".server")) and .key != env.OWN_KEY).value)] as $texts
        | select($text != "")
        | {version: $own.metadata.resourceVersion, $text, $others, $block,
           taken: any($texts[] | zones | ascii_downcase | ltrimstr("dns://") | rtrimstr(":53") | rtrimstr("."); . == env.DOMAIN)}' |
        grep . || fail "it has no Corefile"
}

# `write_corefile COREFILE FILTER`: Kubernetes refuses the new text if somebody has changed the ConfigMap after `read_corefile`.
write_corefile() {
    holds "$1" ".text == $2" || pick "$1" "{metadata: {resourceVersion: .version}, data: {Corefile: ($2)}}" |
        call_kubernetes "$CONFIG_MAP" --output /dev/null --request PATCH --header 'Content-Type: application/merge-patch+json' \
            --data-binary @/dev/fd/3
}

is_deleted() {
    local said
    said=$(call_kubernetes "$DEPLOYMENT" 2>&1) || case $said in *'error: 404'*) echo true; return ;; *) return 1 ;; esac
    pick "$said" '.metadata.deletionTimestamp != null'
}

remove_block() {
    local found
    found=$(read_corefile) && write_corefile "$found" .others
}

# An upgrade of Kubernetes may write a new Corefile. The block stays if only the pod ends, for example in a drain.
keep() {
    local found
    trap '[ "$(retry 3 "Cannot read the Deployment" is_deleted)" != true ] || retry 3 "Cannot remove the block" remove_block; exit $?' TERM
    while :; do
        if ! found=$(read_corefile); then
            echo "Cannot read the ConfigMap coredns: $found"
        elif holds "$found" .taken; then
            echo "$TAKEN"
            write_corefile "$found" .others
        elif holds "$found" '.text == .others'; then
            write_corefile "$found" '.block + .others' && echo "Added the block for $DOMAIN to the Corefile"
        fi
        pause 10
    done
}

# `give_up REASON [CODE]`
give_up() { echo "$1: docs/how-to/addons/dns.md"; exit "${2:-1}"; }

# Each query reaches a random pod of CoreDNS. Consul's image with the suffix -ubi has no nslookup.
resolves() {
    local found code=1
    if ! found=$(read_corefile); then
        case $found in *'error: 404'*) code=$REFUSED ;; esac
        give_up "Cannot read the ConfigMap coredns in kube-system ($found). For another DNS, set clusterDns to manual" "$code"
    fi
    holds "$found" '.taken | not' || give_up "$TAKEN" "$REFUSED"
    holds "$found" '.text != .others' || give_up "The block was not added to the Corefile. If others manage it, set clusterDns to manual"
    for _ in $(seq 20); do
        timeout 5 getent ahosts "consul.service.$DOMAIN." >/dev/null ||
            give_up "If the Corefile lacks the line reload, restart CoreDNS. If the nodes have a DNS cache, set clusterDns to manual"
    done
}

main() {
    local found
    case $1 in
    keep) keep ;;
    resolve)
        command -v getent >/dev/null || give_up "The setting image lacks the program getent. Add it, or set clusterDns to manual"
        retry "$TIMEOUT" "consul.service.$DOMAIN does not resolve" resolves && echo "consul.service.$DOMAIN resolves"
        ;;
    zone)
        found=$(retry "$TIMEOUT" "Cannot read CoreDNS's ConfigMaps in kube-system" read_corefile) || return
        holds "$found" '.taken or .text != .others | not' || give_up "$TAKEN"
        echo "CoreDNS has no other block for $DOMAIN"
        ;;
    esac
}

main "$@"
