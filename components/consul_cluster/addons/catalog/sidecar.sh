# What register.sh and join.sh share: the cluster's configuration, calls to a client, and the login.
#   POD_NAME, POD_NAMESPACE, POD_UID, SERVICE  the pod and its ServiceAccount
#   CLIENT_URL  a name and the port of the clients
#   CONFIG_PATH, ACCOUNT_DIR  the ConfigMap with their addresses and CAs in Kubernetes' API, and the pod's access to it
# Secrets are only in files of the working directory.

instance=$POD_NAME-${POD_UID%%-*}
config_seconds=300

# The address of the client in use, and its last status code.
client='' code=''
fetched_at=0 logged_in_at=0 said=''

# `say MESSAGE [DETAILS]`: print both, unless the last line differs only in the numbers of its details, such as a port or a time.
say() {
    local gist="$1${2:+$(echo "$2" | tr -d 0-9)}"
    [ "$gist" = "$said" ] || echo "$*"
    said=$gist
}

# `save_config JSON`: write the ConfigMap into the file config, its CA certificates into ca.pem, and its clients into addresses.
save_config() {
    [ "$1" != "$(cat config)" ] || return 0
    pick "$1" --join-output '.data["ca.pem"]' >new && mv new ca.pem &&
        pick "$1" --join-output .data.clients >new && mv new addresses && printf %s "$1" >config
}

fetch_config() {
    local config
    config=$(call_kubernetes "$CONFIG_PATH" 2>&1) || { say "Cannot read $CONFIG_PATH from Kubernetes: ${config% after *}"; return 1; }
    save_config "$config"
}

# `config_is_due SECONDS`: succeed, and note the time, if the configuration was last fetched so long ago.
config_is_due() { [ $(($(now) - fetched_at)) -ge "$1" ] && fetched_at=$(now); }

# `become_curl PATH [OPTION…]`: for a subshell. Write the answer into the file `answer`, and print its status code.
become_curl() {
    local path="$1"
    shift
    printf '%s\n' silent show-error http1.1 'noproxy *' 'connect-timeout 2' 'max-time 15' 'cacert ca.pem' 'header @header' \
        "connect-to \"::$(bracketed "$client"):\"" 'output answer' 'write-out %{http_code}' >options
    exec curl --config options "$CLIENT_URL/v1/$path" "$@" 2>error
}

no_answer() { code=000; sed "s/ after .*//; s/$client/a Consul client at/; q" error >answer; }

# `call_client METHOD PATH [OPTION…]`: set $code, and write the answer or the error into the file `answer`.
call_client() {
    local method="$1" path="$2"
    shift 2
    code=$(become_curl "$path" --request "$method" "$@") || no_answer
    [ "$code" = 200 ]
}

# `remove_from_catalog NODE ID`
remove_from_catalog() {
    call_client PUT catalog/deregister --data "{\"Node\": \"$1\", \"ServiceID\": \"$2\"}" || grep -q "Unknown service" answer
}

# A ServiceAccount in serviceLogins has an auth method of its own. The others use that of their namespace.
log_in() {
    local method
    logged_in_at=$(now)
    for method in "${POD_NAMESPACE}_" "${POD_NAMESPACE}_$SERVICE"; do
        jq --raw-input --arg method "$method" '{AuthMethod: $method, BearerToken: ., Meta: {pod: env.POD_NAME}}' "$ACCOUNT_DIR/token" >sent
        if call_client POST acl/login --data @sent; then
            jq --raw-output '"X-Consul-Token: \(.SecretID)"' answer >header
            # The ServiceAccount's annotation consul.hashicorp.com/service-name gives the token another name.
            jq --raw-output '.ServiceIdentities[0].ServiceName // env.SERVICE' answer >service
            # A new token takes a moment to reach all servers.
            sleep 0.3
            return
        fi
        ! grep -q "ACL support disabled" answer || return 0
        [ "$code" = 403 ] || return
    done
    echo "the ServiceAccount may not log in: add $POD_NAMESPACE/$SERVICE to the setting serviceLogins" >answer
    return 1
}

# Forget the token, and succeed, if it is older than 10 s and the file `answer` calls it unknown, as after a revocation or a restore.
forget_unknown_token() { grep -q "ACL not found" answer && [ $(($(now) - logged_in_at)) -ge 10 ] && : >header; }
