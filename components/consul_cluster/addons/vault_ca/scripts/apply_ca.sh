# Move the mesh's CA to Vault, or back to Consul's built-in CA. The old CA signs the new root, so proxies keep trusting each other.
# Idempotent: if Consul has the configuration already, Vault gets no request.
#   VAULT  the configuration of Consul's CA provider; null to leave Vault
#   GRPC_URL  the servers
#   MANAGEMENT_DIR  the management tokens
#   STEP_TIMEOUT  how long to try
#   REFUSED  the exit code if the CA has not changed
set -u
. library.sh
. ../sign_once.sh

# How long a new CA may fail to sign.
SIGN_SECONDS=15

# The options that all providers have stay as they are.
CHANGE='(env.VAULT | fromjson) as $vault | select(if $vault then .Provider != "vault" or .Config + $vault != .Config else .Provider == "vault" end)
    | {Provider: (if $vault then "vault" else "consul" end),
       Config: (.Config | with_entries(select(.key | test("cert_?ttl$|^csr_?max|^private_?key_?(type|bits)$"; "i"))) + $vault)}'

# `is LIVE CONDITION`: the condition gets the configuration of the running provider, and the declared one as $vault.
is() { holds "$1" "(env.VAULT | fromjson) as \$vault | .Provider == \"vault\" and (.Config | $2)"; }

# `configure JSON`: a request that has crashed the leader must not be repeated. An error that names a URL of Vault comes from a leader
# that runs, even if it ends in EOF: a Vault that stores its data here loses its own connection when a client restarts.
configure() {
    local said
    said=$(send PUT connect/ca/configuration "$1" --max-time 40 2>&1) && return
    echo "$said"
    case $said in */v1/*) return 1 ;; *EOF* | *"Empty reply"*) return "$REFUSED" ;; *) return 1 ;; esac
}

# `log_in_again LIVE`: a leader that has not logged in to Vault crashes when Vault is to sign a new root (CrossSignCA in Consul's
# agent/connect/ca/provider_vault.go). Any change of the configuration makes it log in, or fail safely.
log_in_again() { configure "$(pick "$1" '{Provider, Config: (.Config + {LoggedInAt: (now | todate)})}')"; }

configuration() { choose_management_token && call connect/ca/configuration; }

# `force CONFIGURATION`: change the CA without a signature of the old one.
force() { configure "$(pick "$1" '{Provider, Config, ForceWithoutCrossSigning: true}')"; }

apply() {
    local live change expired
    live=$(configuration) && change=$(pick "$live" "$CHANGE") || return
    [ "$change" ] || return 0
    if is "$live" '.Address == $vault.Address and .IntermediatePKIPath == $vault.IntermediatePKIPath and .RootPKIPath != $vault.RootPKIPath'; then
        echo "vaultCa.rootPkiPath changes, so intermediatePkiPath must change too: if the move failed, Consul would have replaced the CA that signs."
        return "$REFUSED"
    fi
    expired=$(ask connect/ca/roots "$EPOCH"'.Roots[] | select(.Active and (.NotAfter | epoch) < now).ID') || return
    # An expired root signs nothing, and no proxy has a valid certificate of it.
    [ -z "$expired" ] || { force "$change"; return; }
    ! is "$live" '.RootPKIPath != $vault.RootPKIPath' || log_in_again "$live" || return
    configure "$change"
}

# A CA that cannot sign has given no proxy a certificate, so the way back needs no signature of it.
main() {
    local before said
    before=$(retry "$STEP_TIMEOUT" "Consul does not name its CA" configuration) || exit "$REFUSED"
    choose_management_token
    [ "$(pick "$before" "$CHANGE")" ] || return 0
    if retry "$STEP_TIMEOUT" "The CA of the mesh has not changed" apply; then
        said=$(retry "$SIGN_SECONDS" "The new CA of the mesh signs no certificate" sign_once "$GRPC_URL" 2>&1) && return
        echo "$said"
        retry "$STEP_TIMEOUT" "The old CA is not back" force "$before" && echo "The mesh has its old CA again."
    fi
    echo "See docs/how-to/addons/vault-ca.md, If an update fails"
    exit "$REFUSED"
}

main
