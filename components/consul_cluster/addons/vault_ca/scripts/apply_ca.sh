# Move the mesh's CA to Vault, or back to Consul's built-in CA. The old CA signs the new root, so proxies keep trusting each other.
# Idempotent: if Consul has the configuration already, Vault gets no request.
#   VAULT  the configuration of Consul's CA provider; null to leave Vault
#   MANAGEMENT_DIR  the management tokens
#   STEP_TIMEOUT  how long to try
#   REFUSED  the exit code if the CA has not changed
set -u
. library.sh

# The options that all providers have stay as they are.
CHANGE='(env.VAULT | fromjson) as $vault | select(if $vault then .Provider != "vault" or .Config + $vault != .Config else .Provider == "vault" end)
    | {Provider: (if $vault then "vault" else "consul" end),
       Config: (.Config | with_entries(select(.key | test("cert_?ttl$|^csr_?max|^private_?key_?(type|bits)$"; "i"))) + $vault)}'

apply() {
    local live change
    choose_management_token && live=$(call connect/ca/configuration) && change=$(pick "$live" "$CHANGE") || return
    if holds "$live" '(env.VAULT | fromjson) as $vault | .Config | $vault != null and .Address == $vault.Address
        and .IntermediatePKIPath == $vault.IntermediatePKIPath and .RootPKIPath != $vault.RootPKIPath'; then
        echo "vaultCa.rootPkiPath changes, so intermediatePkiPath must change too: if the move failed, Consul would have replaced the CA that signs."
        return "$REFUSED"
    fi
    [ -z "$change" ] || send PUT connect/ca/configuration "$change" --max-time 40
}

main() {
    retry "$STEP_TIMEOUT" "The CA of the mesh has not changed" apply && return
    echo "The old CA still signs: docs/how-to/addons/vault-ca.md, If an update fails"
    exit "$REFUSED"
}

main
