# Create or update the declared ACL policies, tokens and auth methods, and delete those that the stack no longer declares. Idempotent.
#   ACL_DIR  has policies/*.json, tokens/*.json, policies/revoked with accessor IDs, and in reviewer/ the leader's access to Kubernetes
#   MANAGEMENT_DIR  the management tokens
#   DESCRIPTION_PREFIX  marks the tokens of any stack
#   INITIAL_MANAGEMENT  the description of a management token that a leader has created from its configuration
#   ACCESS_POLICY_PREFIX  the beginning of the policies' names for the setting accessTokens
#   LOGINS  auth methods NAMESPACE_ACCOUNT, which give that ServiceAccount the service identity of its name
#   NAMESPACE_LOGINS, RESERVED_NAMES  auth methods NAMESPACE_, which do so for every ServiceAccount whose name does not match, or
#     is in LOGINS for this namespace
#   RESERVATIONS  a JSON map from a namespace to more names, which only its auth method gives
#   ACCESS_LOGINS  auth methods NAMESPACE_ACCOUNT_NAME, which give the policy of the entry NAME of accessTokens
#   LOGIN_DESCRIPTION  marks the stack's auth methods and binding rules
#   TIMEOUT  how long to try
set -u
. library.sh

# A function for jq: a map of a list's items by a key.
BY='def by(key): map({(key): .}) | add // {};'

# A function for jq: the pattern of the names that the auth method of a namespace does not give.
RESERVED='def reserved: . as $namespace | [env.LOGINS | split(" ")[] | split("_") | select(.[0] == $namespace)[1]] as $own
    | (env.RESERVED_NAMES | split("|")) - $own + [env.RESERVATIONS | fromjson | del(.[$namespace])[][]] | "^(\(join("|")))$";'

# `change_all KIND LIVE FILTER`: the filter gets the declared policies or tokens, and Consul's as $live. It prints the changes.
change_all() {
    local changes
    changes=$(pick "$2" --null-input --rawfile revoked "$ACL_DIR/policies/revoked" \
        "$BY input as \$live | [inputs] | $3" - "$ACL_DIR/$1"/*.json) && send_each "$changes"
}

# `write_policies LIST`: Consul's list has no rules, so one curl reads the declared policies that exist.
write_policies() {
    local ids live=''
    ids=$(pick "$1" --null-input "$BY"'(input | by(.Name)) as $known | [$known[inputs.Name].ID | values] | join(",")' \
        - "$ACL_DIR"/policies/*.json) || return
    # If the read fails, all policies are written.
    [ -z "$ids" ] || live=$(call "acl/policy/{$ids}" --fail-early 2>/dev/null)
    change_all policies "$(pick "$1$live" --slurp flatten)" 'def content: {Rules, Datacenters};
        ($live | by(.Name)) as $known | .[] | select(content != ($known[.Name] | content))
        | "PUT acl/policy\("/" + ($known[.Name].ID | values) // "") \(.)"'
}

# A management token that a leader has created has a random accessor ID, and stays as it is. Tokens are deleted after all others exist.
write_tokens() {
    local live
    live=$(call acl/tokens) && change_all tokens "$live" '
        def content: {SecretID, Description, Policies: [.Policies[]?.Name], Roles, ServiceIdentities, NodeIdentities, TemplatedPolicies};
        ($live | by(.AccessorID)) as $known | ($live | by(.SecretID)) as $secrets | by(.SecretID) as $declared
        | ($revoked | split("\n") | by(.)) as $revoked
        | (.[] | select(any($secrets[.SecretID].Policies[]?; .Name == "global-management") and ($known[.AccessorID] | not) | not)
            | select(content != ($known[.AccessorID] | content))
            | "PUT acl/token\("/" + ($known[.AccessorID].AccessorID | values) // "") \(.)"),
          ($live[] | select($declared[.SecretID] | not)
            | select($revoked[.AccessorID] or (.Description // "" | . == env.INITIAL_MANAGEMENT or startswith(env.DESCRIPTION_PREFIX)))
            | "DELETE acl/token/\(.AccessorID)")'
}

# `delete_policies LIST`
delete_policies() {
    change_all policies "$1" 'by(.Name) as $declared | $live[]
        | select((.Name | startswith(env.ACCESS_POLICY_PREFIX)) and ($declared[.Name] | not)) | "DELETE acl/policy/\(.ID)"'
}

# Print the declared binding rules as a list, one for each auth method. A login gets a service identity or a policy.
# An annotation of a ServiceAccount may give it any name, which Consul turns into lower case after the selector.
declared_rules() {
    jq --null-input --compact-output "$RESERVED"'
        def methods: split(" ")[] | split("_");
        def own_account: "serviceaccount.name==\(.[1] | tojson)";
        def any_account: "serviceaccount.name matches \"^[a-z0-9-]+$\" and serviceaccount.name not matches \"\(.[0] | reserved)\"";
        def rule(accounts): {Description: env.LOGIN_DESCRIPTION, AuthMethod: join("_"), BindType: "service",
            BindName: "${serviceaccount.name}", Selector: "serviceaccount.namespace==\(.[0] | tojson) and \(accounts)"};
        [(env.LOGINS | methods | rule(own_account)),
         (env.ACCESS_LOGINS | methods | rule(own_account) + {BindType: "policy", BindName: (env.ACCESS_POLICY_PREFIX + last)}),
         (env.NAMESPACE_LOGINS | methods | rule(any_account))] | unique'
}

# `write_methods RULES`: write the auth methods, with which the leader asks Kubernetes who a pod is, and the rules that differ.
# Other binding rules stay as they are: somebody has added them, or they are this Job's in a stack whose rules have no description.
write_methods() {
    local live changes
    live=$(call acl/binding-rules) && changes=$(pick "[$1, $live]" \
        --rawfile ca "$ACL_DIR/reviewer/ca.crt" --rawfile token "$ACL_DIR/reviewer/token" '
        . as [$declared, $live] | $declared[] as $rule
        | "PUT acl/auth-method/\($rule.AuthMethod) \({Type: "kubernetes", Description: env.LOGIN_DESCRIPTION,
            Config: {Host: "https://kubernetes.default.svc", CACert: $ca, ServiceAccountJWT: $token}})",
          ($live | map(select(.AuthMethod == $rule.AuthMethod)) | if . == [] then "PUT acl/binding-rule \($rule)" else
            .[] | select(.Description == env.LOGIN_DESCRIPTION and . + $rule != .) | "PUT acl/binding-rule/\(.ID) \($rule)" end)') &&
        send_each "$changes"
}

# `reach_kubernetes METHOD`: log in with the leader's own token. Kubernetes knows its ServiceAccount, but does not let Consul read it,
# or no binding rule accepts it. Any other answer means that the leader cannot ask Kubernetes.
reach_kubernetes() {
    local said
    said=$(with_token '' timeout 10 consul login -method="$1" -token-sink-file=/dev/null -bearer-token-file="$ACL_DIR/reviewer/token" 2>&1)
    case $said in *"annotation lookup failed"* | *"Permission denied"*) ;; *) fail "No pod can log in: $said" ;; esac
}

# Delete the tokens that pods got for a name before it was reserved for another namespace.
revoke_logins() {
    local changes
    [ "$NAMESPACE_LOGINS" ] || return 0
    changes=$(ask acl/tokens "$RESERVED"'(env.NAMESPACE_LOGINS | split(" ")[]) as $method | ($method[:-1] | reserved) as $names
        | .[] | select(.AuthMethod == $method and any(.ServiceIdentities[]?; .ServiceName | test($names)))
        | "DELETE acl/token/\(.AccessorID)"') && send_each "$changes"
}

# With an auth method, Consul deletes the tokens that pods got by it.
write_logins() {
    local rules live changes
    rules=$(declared_rules) && live=$(call acl/auth-methods) && changes=$(pick "[$rules, $live]" '. as [$declared, $live]
        | ($live | map(select(.Description == env.LOGIN_DESCRIPTION).Name)) - ($declared | map(.AuthMethod))
        | "DELETE acl/auth-method/\(.[])"') && send_each "$changes" || return
    [ "$rules" = '[]' ] || { write_methods "$rules" && revoke_logins && reach_kubernetes "$(pick "$rules" '.[-1].AuthMethod')"; }
}

write_all() {
    local policies
    choose_management_token && policies=$(call acl/policies) &&
        write_policies "$policies" && write_tokens && delete_policies "$policies" && write_logins
}

main() { retry "$TIMEOUT" "The ACLs are not in place" write_all; }

main
