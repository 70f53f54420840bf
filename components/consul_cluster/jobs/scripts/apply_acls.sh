# Create or update the declared ACL policies and tokens. Delete the tokens in $ACL_DIR/policies/revoked, which this stack has
# created and no longer declares. Idempotent. After $TIMEOUT seconds without success, print the last error and fail.
set -u

# `put PATH FILE`: discard the response because it contains tokens.
put() { call_servers "acl/$1" --fail --output /dev/null --request PUT --data "@$2"; }

# Create the policy. If it exists, look up the ID that Consul assigned and update it.
make_policy() {
    put policy "$1" 2>/dev/null && return
    found=$(consul acl policy read -name "$(basename "$1" .json)") || return
    id=$(echo "$found" | while read -r key value; do [ "$key" != ID: ] || echo "$value"; done)
    put "policy/$id" "$1"
}

# Create the token. If it exists, update it; but not a management token that a leader has created from its configuration, with
# a random accessor ID.
make_token() {
    put token "$1" 2>/dev/null && return
    id=$(basename "$1" .json)
    for management in "$MANAGEMENT_DIR"/*"$id"; do
        [ ! -e "$management" ] || ! accessor_of "$management" >/dev/null || return 0
    done
    put "token/$id" "$1"
}

# Delete the revoked tokens, and each management token that a leader created from another configuration. Fail if a declared
# management token does not exist.
remove_tokens() {
    management_ids=$(for file in "$MANAGEMENT_DIR"/*; do accessor_of "$file" || exit; done) ||
        { echo "$management_ids"; return 1; }
    tokens=$(consul acl token list) || return
    echo "$tokens" | while read -r key value; do
        case "$key$value" in
        AccessorID:*)
            accessor=$value
            grep -qx "$accessor" "$ACL_DIR/policies/revoked" || continue
            ;;
        "Description:$INITIAL_MANAGEMENT") ! echo "$management_ids" | grep -qx "$accessor" || continue ;;
        *) continue ;;
        esac
        consul acl token delete -accessor-id "$accessor" || return
    done
}

# Delete the policies of entries that accessTokens no longer has. Consul prints each policy's name with a colon.
remove_policies() {
    policies=$(consul acl policy list) || return
    for policy in $(echo "$policies" | sed -n "s/^\($ACCESS_POLICY_PREFIX.*\):$/\1/p"); do
        [ -e "$ACL_DIR/policies/$policy.json" ] || consul acl policy delete -name "$policy" || return
    done
}

make_all() {
    choose_management_token || return
    for file in "$ACL_DIR"/policies/*.json; do
        make_policy "$file" || return
    done
    for file in "$ACL_DIR"/tokens/*.json; do
        make_token "$file" || return
    done
    remove_tokens && remove_policies && make_logins
}

deadline=$(($(date +%s) + TIMEOUT))
until said=$(make_all 2>&1); do
    if [ "$(date +%s)" -ge "$deadline" ]; then
        echo "The ACLs are not in place after $TIMEOUT s:"
        echo "$said"
        exit 1
    fi
    sleep 1
done
echo "The ACLs are in place"
