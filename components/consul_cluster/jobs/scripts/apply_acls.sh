# Create or update the declared ACL policies, tokens and auth methods, and delete those that the stack no longer declares. Idempotent.
#   ACL_DIR  has policies/*.json, tokens/*.json, policies/revoked with accessor IDs, and in reviewer/ the leader's access to Kubernetes
#   MANAGEMENT_DIR  the management tokens
#   INITIAL_MANAGEMENT  the description of a management token that a leader has created from its configuration
#   ACCESS_POLICY_PREFIX  the beginning of the policies' names for the setting accessTokens
#   LOGINS  auth methods NAMESPACE_ACCOUNT, which give that ServiceAccount the service identity of its name
#   NAMESPACE_LOGINS, RESERVED_NAMES  auth methods NAMESPACE_, which do so for every ServiceAccount except those that match
#   ACCESS_LOGINS  auth methods NAMESPACE_ACCOUNT_NAME, which give the policy of the entry NAME of accessTokens
#   LOGIN_DESCRIPTION  marks the stack's auth methods and binding rules
#   TIMEOUT  how long to try
set -u
. library.sh

# `change_all KIND FILTER`: the filter gets the declared policies or tokens, and Consul's as $live. It prints the changes.
change_all() {
    local live changes
    live=$(call "acl/$1") && changes=$(pick "$live" --null-input --rawfile revoked "$ACL_DIR/policies/revoked" \
        "def by(key): map({(key): .}) | add // {}; input as \$live | [inputs] | $2" - "$ACL_DIR/$1"/*.json) && send_each "$changes"
}

write_policies() {
    change_all policies '($live | by(.Name)) as $known | .[] | "PUT acl/policy\("/" + ($known[.Name].ID | values) // "") \(.)"'
}

# A management token that a leader has created has a random accessor ID, and stays as it is. Tokens are deleted after all others exist.
write_tokens() {
    change_all tokens '($live | by(.AccessorID)) as $known | ($live | by(.SecretID)) as $secrets | by(.SecretID) as $declared
        | ($revoked | split("\n") | by(.)) as $revoked
        | (.[] | select(any($secrets[.SecretID].Policies[]?; .Name == "global-management") and ($known[.AccessorID] | not) | not)
            | "PUT acl/token\("/" + ($known[.AccessorID].AccessorID | values) // "") \(.)"),
          ($live[] | select($revoked[.AccessorID] or .Description == env.INITIAL_MANAGEMENT and ($declared[.SecretID] | not))
            | "DELETE acl/token/\(.AccessorID)")'
}

delete_policies() {
    change_all policies 'by(.Name) as $declared | $live[]
        | select((.Name | startswith(env.ACCESS_POLICY_PREFIX)) and ($declared[.Name] | not)) | "DELETE acl/policy/\(.ID)"'
}

# `write_login METHOD SELECTOR TYPE NAME`: a login gets the service identity or the policy NAME. Other binding rules stay as they
# are: somebody has added them, or they are this Job's in a stack whose rules have no description.
write_login() {
    local change
    # The leader asks Kubernetes' API who a pod is.
    send PUT "acl/auth-method/$1" "$(jq --null-input --rawfile ca "$ACL_DIR/reviewer/ca.crt" --rawfile token "$ACL_DIR/reviewer/token" '{
        Type: "kubernetes", Description: env.LOGIN_DESCRIPTION,
        Config: {Host: "https://kubernetes.default.svc", CACert: $ca, ServiceAccountJWT: $token}}')" || return
    change=$(ask "acl/binding-rules?authmethod=$1" --args '$ARGS.positional as [$method, $selector, $type, $name]
        | (if length == 0 then "" else "/" + (.[] | select(.Description == env.LOGIN_DESCRIPTION).ID) end) as $id
        | "PUT acl/binding-rule\($id) \({Description: env.LOGIN_DESCRIPTION, AuthMethod: $method, BindType: $type, BindName: $name,
            Selector: "serviceaccount.namespace==\($method | split("_")[0] | tojson) and \($selector)"})"' "$@") && send_each "$change"
}

# `reach_kubernetes METHOD`: log in with the leader's own token. Kubernetes knows its ServiceAccount, but does not let Consul read it,
# or no binding rule accepts it. Any other answer means that the leader cannot ask Kubernetes.
reach_kubernetes() {
    local said
    said=$(with_token '' timeout 10 consul login -method="$1" -token-sink-file=/dev/null -bearer-token-file="$ACL_DIR/reviewer/token" 2>&1)
    case $said in *"annotation lookup failed"* | *"Permission denied"*) ;; *) fail "No pod can log in: $said" ;; esac
}

# With an auth method, Consul deletes the tokens that pods got by it.
write_logins() {
    local changes account allowed method=''
    changes=$(ask acl/auth-methods '(map(select(.Description == env.LOGIN_DESCRIPTION).Name)
        - ([env.LOGINS, env.NAMESPACE_LOGINS, env.ACCESS_LOGINS] | map(split(" ")) | add))[] | "DELETE acl/auth-method/\(.)"') &&
        send_each "$changes" || return
    for method in $LOGINS; do
        write_login "$method" "serviceaccount.name==\"${method#*_}\"" service '${serviceaccount.name}' || return
    done
    for method in $ACCESS_LOGINS; do
        account=${method#*_}
        write_login "$method" "serviceaccount.name==\"${account%_*}\"" policy "$ACCESS_POLICY_PREFIX${method##*_}" || return
    done
    # An annotation of the ServiceAccount may give it any name, which Consul turns into lower case after the selector.
    allowed="serviceaccount.name matches \"^[a-z0-9-]+\$\" and serviceaccount.name not matches \"^($RESERVED_NAMES)\$\""
    for method in $NAMESPACE_LOGINS; do
        write_login "$method" "$allowed" service '${serviceaccount.name}' || return
    done
    [ -z "$method" ] || reach_kubernetes "$method"
}

write_all() { choose_management_token && write_policies && write_tokens && delete_policies && write_logins; }

main() { retry "$TIMEOUT" "The ACLs are not in place" write_all; }

main
