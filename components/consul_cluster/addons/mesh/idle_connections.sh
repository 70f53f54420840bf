# The part of join.sh that makes Envoy close its idle HTTP connections when the intentions are narrowed:
# mesh/README.md, Narrowed intentions.
#   PORT, GATEWAY_KIND  the pod's annotation, and the kind of a gateway

# Print a line for each grant of the HTTP listeners on standard input.
# One more caller only adds a line, unless Consul excludes that caller from a line for `*`.
grants() {
    jq --compact-output --sort-keys '.configs[]?.active_state.listener.filter_chains[]? | .filter_chain_match as $chain
        | .filters[].typed_config.http_filters[]? | select(.name | test("rbac|jwt"))
        | if (.name | test("jwt")) or .typed_config.rules.action == "DENY" then {$chain, whole: .}
          else .typed_config.rules.policies[]?
            | {$chain, who: (.principals[] | .or_ids.ids[]? // .), what: .permissions[]} end'
}

# `lost_grants OLD NEW`: count the lines that the second file lacks, except for callers that may make every request.
lost_grants() {
    jq --null-input --slurpfile old "$1" --slurpfile new "$2" '$old - $new | map(.what = {any: true}) - $new | length'
}

# The listeners of a pod and of the terminating gateway that apply intentions. Envoy leaves out the private keys.
inbound_listeners() {
    curl --silent --fail --max-time 5 --noproxy '*' --unix-socket admin.sock \
        'http://envoy/config_dump?resource=dynamic_listeners&name_regex=(public_listener|default):.*'
}

# `set_pressure 0|1`: envoy.yaml has the effect. Envoy notices a file that is moved.
set_pressure() { echo "$1" >pressure.next && mv pressure.next pressure; }

# `apply_grants LISTENERS`: the file `grants` changes last, so a sidecar that restarts in between repeats this.
apply_grants() {
    printf %s "$1" | grants >grants.next || return
    if [ "$(lost_grants grants grants.next)" != 0 ]; then
        echo "The intentions are narrowed: Envoy closes its idle HTTP connections. Those with an open request may keep" \
            "the old intentions: docs/how-to/addons/intentions.md"
        set_pressure 1 && sleep 3 && set_pressure 0
    fi
    mv grants.next grants
}

has_intentions() { [ "${PORT-}" ] || [ "${GATEWAY_KIND-}" = terminating-gateway ]; }

# Ask more often until Envoy has its first listener, so that its first grants are known.
follow_intentions() {
    local listeners applied=''
    touch grants
    while :; do
        listeners=$(inbound_listeners) || listeners=$applied
        [ "$listeners" = "$applied" ] || { apply_grants "$listeners" && applied=$listeners; }
        case $applied in *active_state*) sleep 4 ;; *) sleep 1 ;; esac
    done
}
