# Delete the tokens of pods that have ended: docs/adr/0043-log-out-dead-pods.md.
#   LOGIN_DESCRIPTION  marks the stack's auth methods. A token counts if it is from one of them, and its login named a pod
#   ACCOUNT_DIR  this pod's access to Kubernetes
#   TIMEOUT  how long to wait for Consul
set -u
. library.sh

# Wait before deleting: a client needs the pod's token to report its failed check.
REPORT_SECONDS=30

# By how much the clocks of Consul and of Kubernetes may differ.
SKEW_SECONDS=10

# Print a JSON list of those tokens: `id`, `namespace` and `pod`, and when each was `created`, in seconds.
logins() {
    local methods tokens
    methods=$(call acl/auth-methods) && tokens=$(call acl/tokens) || return
    pick "$methods$tokens" --null-input "$EPOCH"'
        (input | map(select(.Description == env.LOGIN_DESCRIPTION) | {(.Name): true}) | add) as $own
        | input | map(select($own[.AuthMethod // ""]) | {
            id: .AccessorID, namespace: (.AuthMethod | split("_")[0]), created: (.CreateTime | epoch),
            pod: (.Description | ltrimstr("token created via login: ") | fromjson? | .pod | strings
                | select(test("\\A[a-z0-9][a-z0-9.-]{0,252}\\z")))})'
}

# `pods LOGINS`: print Kubernetes' answer for the pod of each login: the pod, or an error.
pods() {
    {
        printf 'header = "Authorization: Bearer %s"\n' "$(cat "$ACCOUNT_DIR/token")"
        pick "$1" '.[] | "url = https://kubernetes.default.svc/api/v1/namespaces/\(.namespace)/pods/\(.pod)"'
    } | curl --silent --show-error --fail-early --max-time 10 --cacert "$ACCOUNT_DIR/ca.crt" --config -
}

# `ended LOGINS`: print "ID NAMESPACE/POD" for each login whose pod is gone, has finished, or is a later pod of the same name. Fail if
# Kubernetes says anything but a pod, or that the pod does not exist.
ended() {
    holds "$1" '. != []' || return 0
    { printf '%s\n' "$1"; pods "$1"; } | jq --raw-output --null-input --argjson skew "$SKEW_SECONDS" '
        input[] as $login | input
        | select(if .kind == "Pod" then
                (.status.phase | IN("Succeeded", "Failed")) or (.metadata.creationTimestamp | fromdate) > $login.created + $skew
            elif .reason == "NotFound" and .details.name == $login.pod then true
            else error("Cannot read the pod \($login.pod): \(.message)") end)
        | "\($login.id) \($login.namespace)/\($login.pod)"'
}

main() {
    local found dead id pod
    found=$(retry "$TIMEOUT" "Consul has not listed its tokens" logins) || fail "Run consul-cluster status"
    dead=$(ended "$found") || fail "No token was deleted"
    [ "$dead" ] || { echo "No pod has ended without a logout"; return; }
    sleep "$REPORT_SECONDS"
    printf '%s\n' "$dead" | while read -r id pod; do
        # The pod may have logged out meanwhile.
        case $(call "acl/token/$id" --request DELETE 2>&1) in
        true | *"Cannot find token"*) echo "Logged out $pod" ;;
        *) fail "Cannot delete the token $id of $pod" ;;
        esac
    done
}

main
