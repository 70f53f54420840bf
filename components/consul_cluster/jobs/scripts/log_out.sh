# Delete the tokens of pods that have ended: docs/adr/0043-log-out-dead-pods.md. A token counts if it is from an auth method with
# $LOGIN_DESCRIPTION, and its login named a pod. management_token.sh comes before this file.
set -u -o pipefail

# Wait before deleting: a client needs the pod's token to report its failed check.
REPORT_SECONDS=30

# By how much the clocks of Consul and of Kubernetes may differ.
SKEW_SECONDS=10

# Print a line of JSON for each such token: its `id`, `namespace` and `pod`, and when it was `created`, in seconds.
logins() {
    local listed
    listed=$(call_servers acl/auth-methods --fail && call_servers acl/tokens --fail) || return
    printf %s "$listed" |
        jq --compact-output --null-input --arg own "$LOGIN_DESCRIPTION" '
            def offset: capture("(?<sign>[+-])(?<hours>..):(?<minutes>..)$")
                | (.sign + "60" | ltrimstr("+") | tonumber) * ((.hours | tonumber) * 60 + (.minutes | tonumber));
            (input | map(select(.Description == $own) | {(.Name): true}) | add) as $methods
            | input[]
            | select($methods[.AuthMethod // ""])
            | {
                id: .AccessorID,
                namespace: (.AuthMethod | split("_")[0]),
                pod: (.Description | ltrimstr("token created via login: ") | fromjson? | .pod | strings
                    | select(test("\\A[a-z0-9][a-z0-9.-]{0,252}\\z"))),
                created: (.CreateTime | (.[:19] + "Z" | fromdate) - (offset // 0))
            }'
}

# `pods NAMESPACE`: read logins, and print Kubernetes' answer for the pod of each: the pod, or an error.
pods() {
    {
        printf 'header = "Authorization: Bearer %s"\n' "$(cat "$ACCOUNT_DIR/token")"
        jq --raw-output --arg pods "https://kubernetes.default.svc/api/v1/namespaces/$1/pods" '"url = \($pods)/\(.pod)"'
    } | curl --silent --show-error --fail-early --max-time 10 --cacert "$ACCOUNT_DIR/ca.crt" --config -
}

# `ended NAMESPACE LOGINS`: print "ID NAMESPACE/POD" for each login whose pod is gone, has finished, or is a later pod of the
# same name. Fail if Kubernetes says anything but a pod, or that the pod does not exist.
ended() {
    local own
    own=$(printf '%s\n' "$2" | jq --compact-output --arg namespace "$1" 'select(.namespace == $namespace)')
    { printf '%s\n' "$own" | jq --slurp . && printf '%s\n' "$own" | pods "$1"; } |
        jq --raw-output --null-input --argjson skew "$SKEW_SECONDS" '
            input[] as $login
            | input
            | select(
                if .kind == "Pod" then
                    (.status.phase | IN("Succeeded", "Failed")) or (.metadata.creationTimestamp | fromdate) > $login.created + $skew
                elif .reason == "NotFound" and .details.name == $login.pod then true
                else error("Cannot read the pod \($login.pod): \(.message)") end)
            | "\($login.id) \($login.namespace)/\($login.pod)"'
}

main() {
    local deadline found namespace dead
    deadline=$(($(date +%s) + TIMEOUT))
    until found=$(logins); do
        [ "$(date +%s)" -lt "$deadline" ] ||
            { echo "Consul did not list its tokens within $TIMEOUT s: run consul-cluster status"; exit 1; }
        sleep 2
    done
    dead=$(for namespace in $(printf %s "$found" | jq --raw-output .namespace | sort -u); do
        ended "$namespace" "$found" || exit
    done) || { echo "No token was deleted"; exit 1; }
    [ "$dead" ] || { echo "No pod has ended without a logout"; exit; }
    sleep "$REPORT_SECONDS"
    printf '%s\n' "$dead" | while read -r id pod; do
        # The pod may have logged out meanwhile.
        case $(call_servers "acl/token/$id" --request DELETE) in
        true | *"Cannot find token"*) echo "Logged out $pod" ;;
        *) echo "Cannot delete the token $id of $pod"; exit 1 ;;
        esac
    done
}

main
