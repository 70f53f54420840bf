# Log in to Vault as the servers do, and check the policy and both secrets engines. The first line of a failure names its cause.
#   VAULT  the configuration of Consul's CA provider
#   VAULT_CACERT_BYTES  the CA of Vault's own certificate; by default, the image's CAs
#   ACCOUNT, ACCOUNT_DIR  the servers' ServiceAccount as NAMESPACE/NAME, and the folder with its token
#   NEEDED, POLICY  the capabilities that the servers need, as JSON by path, and as a policy
#   TIMEOUT  how long to wait for a Vault that does not answer
set -u
. library.sh

REFUSED=3
WITHOUT_VAULT='To update the cluster without Vault, set allowDegraded.'
# Vault refuses a certificate that would outlast its CA, and those of the proxies last so long.
LEAF_HOURS=72
token='' policies=''

refuse() { printf '%s\n' "$@"; exit "$REFUSED"; }

setting() { pick "$VAULT" "$1"; }

# `call_vault PATH [JSON]`: print the answer, also that to a refused request. The exit code is curl's.
call_vault() {
    local path="$1" body="${2-}"
    set -- "$address/v1/$path"
    [ -z "$body" ] || set -- "$@" --data-binary @/dev/fd/3
    [ -z "${VAULT_CACERT_BYTES-}" ] || set -- "$@" --cacert "$ca_file"
    printf %s "$body" | { printf 'X-Vault-Token: %s\n' "$token" |
        curl --silent --show-error --fail-with-body --location --noproxy '*' --max-time 10 --header @- "$@" 2>&1; } 3<&0
}

# `give_up ANSWER LINE…`: refuse with these lines if Vault has refused a request. Other errors can be temporary, as can
# the status 412 of a standby that lags, and 429 of a rate limit.
give_up() {
    local answer="$1"
    shift
    case $answer in
        *"error: 412"* | *"error: 429"*) ;;
        '' | *"error: 4"*) refuse "$@" ;;
    esac
    fail "A request to Vault at $address has failed: $(one_line "$(echo "$answer" | grep -e '^curl' -e '"errors"')")"
}

require_unsealed() {
    local said
    said=$(call_vault sys/seal-status) || case $? in
        60) refuse "The certificate of Vault at $address is not trusted: $(echo "$said" | head -n 1)" \
            "Set vaultCa.caCertificate to the CA that signed it, and use an address that the certificate names." ;;
        *) fail "Vault at $address does not answer: $(echo "$said" | head -n 1)" \
            "Start it, and let it accept the servers' connections. If it stores its data in this Consul, add vaultCa only when it runs." \
            "$WITHOUT_VAULT" ;;
    esac
    holds "$said" '.sealed == false' 2>/dev/null || fail "Vault at $address is sealed." "Unseal it." "$WITHOUT_VAULT"
}

log_in() {
    local role path login said
    role=$(setting .AuthMethod.Params.role) path=auth/$(setting .AuthMethod.MountPath)
    login=$(jq --null-input --arg role "$role" --rawfile jwt "$ACCOUNT_DIR/token" '{$role, $jwt}') || return
    said=$(call_vault "$path/login" "$login") || give_up "$said" "Vault refuses the login at $path with the role $role: $(echo "$said" | grep '"errors"')" \
        "Check vaultCa.role and vaultCa.authPath. If they are correct, configure the Kubernetes auth method, and create the role:" \
        "vault write $path/role/$role bound_service_account_names=${ACCOUNT#*/} bound_service_account_namespaces=${ACCOUNT%/*} policies=$role token_ttl=5m" \
        "It needs this policy:" "$POLICY"
    holds "$said" '(.auth.num_uses // 0) == 0' ||
        refuse "The role $role in Vault limits the uses of a token, and the leader needs one for each certificate." \
            "Remove the limit: vault write $path/role/$role token_num_uses=0"
    token=$(pick "$said" .auth.client_token) policies=$(pick "$said" '.auth.policies | join(", ")')
}

require_policy() {
    local said lacking
    said=$(call_vault sys/capabilities-self "$(pick "$NEEDED" '{paths: keys}')") ||
        give_up "$said" "Vault does not tell the servers their capabilities." "Add Vault's policy default to their role."
    lacking=$(pick "$said" --argjson needed "$NEEDED" '.data as $has
        | [$needed | to_entries[] | select(.value - $has[.key] != []).key] | join(", ")') || return
    [ -z "$lacking" ] || refuse "The policies of the servers' role in Vault ($policies) do not allow enough at $lacking." \
        "Add these rules to one of them, other than default, and remove any rule that denies such a path." \
        "The command vault policy write NAME FILE replaces the whole policy:" "$POLICY"
}

# `decoded PEM FILTER`: run jq on the bytes of the first certificate. Only those of ASCII stay as they are.
decoded() { echo "$1" | sed '/^-----END/q' | sed '/^-----/d' | tr -d '\n' | jq --raw-input --raw-output "@base64d | $2"; }

require_root() {
    local path said end
    path=$(setting .RootPKIPath)
    said=$(call_vault "$path/ca/pem")
    case $said in *"BEGIN CERTIFICATE"*) ;; *) give_up "$said" "Vault has no root CA at $path." "Create one:" \
        "vault secrets enable -path=$path -max-lease-ttl=87600h pki" \
        "vault write $path/root/generate/internal common_name=Consul key_type=ec ttl=87600h" ;; esac
    # The second time in a certificate is its end. Before 2050, the year has two digits.
    end=$(decoded "$said" '[scan("\u0017\r[0-9]{12}Z|\u0018\u000f[0-9]{14}Z")[2:]][1]
        | ("20" + .)[-15:] | "\(.[:4])-\(.[4:6])-\(.[6:8])T\(.[8:10]):\(.[10:12]):\(.[12:])"') || return
    holds "\"$end\"" ". > (now + $LEAF_HOURS * 3600 | todate)" ||
        refuse "The root CA at $path in Vault ends at $end, so it cannot sign certificates of $LEAF_HOURS h." \
            "Use a new root CA, or the built-in one: docs/how-to/addons/vault-ca.md, Change the root CA"
}

# Consul replaces the CA at this path after each election, so two clusters would break each other's certificates.
require_own_intermediate() {
    local path said owner own remedy
    path=$(setting .IntermediatePKIPath)
    said=$(call_vault "$path/ca/pem") || give_up "$said" "Vault has no PKI secrets engine at $path." "Create it: vault secrets enable -path=$path pki"
    [ "$said" ] || return 0
    owner=$(decoded "$said" 'scan("spiffe://[0-9a-f-]+.consul")')
    remedy="Set vaultCa.intermediatePkiPath to a new secrets engine, and allow it in the policy: vault secrets enable -path=NEW pki"
    own=$(ask 'connect/ca/roots?stale' '"spiffe://\(.TrustDomain)"' 2>/dev/null) ||
        fail "Vault has a CA at $path, and no server says whether it is this cluster's." "$remedy"
    [ "$own" = "$owner" ] || refuse "The CA at $path in Vault is not this cluster's${owner:+: it is for $owner}." "$remedy"
}

check() {
    require_unsealed && log_in || return
    trap 'call_vault auth/token/revoke-self {} >/dev/null' EXIT
    require_policy && require_root && require_own_intermediate
}

main() {
    address=$(setting .Address) ca_file=$(mktemp)
    trap 'rm -f "$ca_file"' EXIT
    printf '%s\n' "${VAULT_CACERT_BYTES-}" >"$ca_file"
    retry "$TIMEOUT" "Vault is not ready" check
}

main
