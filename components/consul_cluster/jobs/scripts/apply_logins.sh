# Make Consul's auth methods, with which pods log in. Those in $LOGINS are named NAMESPACE_ACCOUNT after the only
# ServiceAccount that they accept. Those in $NAMESPACE_LOGINS are named NAMESPACE_, and accept every ServiceAccount of that
# namespace except $RESERVED_NAMES. Both give the service identity with the name of the ServiceAccount. Those in
# $ACCESS_LOGINS are named NAMESPACE_ACCOUNT_NAME, and give the policy of the entry NAME of accessTokens.
# apply_acls.sh calls `make_logins`, which is idempotent.

# `own LIST`: print the auth methods, or the IDs of the binding rules, that this Job has created.
own() {
    echo "$1" | while read -r key value; do
        case "$key$value" in
        "Description:$LOGIN_DESCRIPTION") echo "$name" ;;
        *:) name=${key%:} ;;
        esac
    done
}

# Delete the auth methods that this Job has created and the stack no longer declares, and create or update the others. If Consul
# deletes an auth method, it also deletes the tokens that pods got by it.
make_logins() {
    existing=$(consul acl auth-method list) || return
    for method in $(own "$existing"); do
        case " $LOGINS $NAMESPACE_LOGINS $ACCESS_LOGINS " in *" $method "*) continue ;; esac
        consul acl auth-method delete -name="$method" || return
    done
    for method in $LOGINS; do
        make_login "$method" "serviceaccount.name==\"${method#*_}\"" service '${serviceaccount.name}' || return
    done
    for method in $ACCESS_LOGINS; do
        account=${method#*_}
        make_login "$method" "serviceaccount.name==\"${account%_*}\"" policy "$ACCESS_POLICY_PREFIX${method##*_}" || return
    done
    # An annotation of the ServiceAccount may give it any name, which Consul turns into lower case after the selector.
    allowed='serviceaccount.name matches "^[a-z0-9-]+$"'
    allowed="$allowed and serviceaccount.name not matches \"^($RESERVED_NAMES)$\""
    for method in $NAMESPACE_LOGINS; do
        make_login "$method" "$allowed" service '${serviceaccount.name}' || return
    done
    [ -z "$LOGINS$NAMESPACE_LOGINS$ACCESS_LOGINS" ] || reach_kubernetes "$method"
}

# `make_login METHOD SELECTOR TYPE NAME`: a login gets the service identity or the policy NAME. Other binding rules
# stay as they are: somebody has added them, or they are this Job's in a stack whose rules have no description.
make_login() {
    # `put` needs its standard input for the management token.
    auth_method | put "auth-method/$1" /dev/fd/3 3<&0 || return
    rules=$(consul acl binding-rule list -method="$1") || return
    rule=$(own "$rules")
    if [ "$rule" ]; then action="update -id=$rule"; elif [ "$rules" ]; then return; else action="create -method=$1"; fi
    consul acl binding-rule $action -description="$LOGIN_DESCRIPTION" -bind-type="$3" \
        -bind-name="$4" -selector="serviceaccount.namespace==\"${1%%_*}\" and $2"
}

# Print an auth method. The leader asks Kubernetes' API who a pod is, with the token in $ACL_DIR/reviewer.
auth_method() {
    printf '{"Type":"kubernetes","Description":"%s","Config":{"Host":"https://kubernetes.default.svc",' "$LOGIN_DESCRIPTION"
    printf '"CACert":"%s","ServiceAccountJWT":"%s"}}' \
        "$(sed 's/$/\\n/' "$ACL_DIR/reviewer/ca.crt" | tr -d '\n')" "$(cat "$ACL_DIR/reviewer/token")"
}

# Fail unless the leader can ask Kubernetes' API. To see this, log in with the leader's own token: Kubernetes knows its
# ServiceAccount, but does not let Consul read it, or no binding rule accepts it.
reach_kubernetes() {
    answer=$(CONSUL_HTTP_TOKEN_FILE='' timeout 10 consul login -method="$1" -token-sink-file=/dev/null \
        -bearer-token-file="$ACL_DIR/reviewer/token" 2>&1)
    case $answer in
    *"annotation lookup failed"* | *"Permission denied"*) ;;
    *) echo "No pod can log in: $answer"; return 1 ;;
    esac
}
