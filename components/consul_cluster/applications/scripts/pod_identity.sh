# How the sidecar of an application gets the cluster's addresses and its token: by the pod's ServiceAccount. register.sh follows.

# Read the CA certificates and the clients' addresses from the cluster's ConfigMap, each into a file.
fetch_config() {
    config=$(printf 'Authorization: Bearer %s\n' "$(cat "$IDENTITY_DIR/token")" |
        curl --silent --show-error --fail --noproxy '*' --max-time 4 --cacert "$IDENTITY_DIR/ca.crt" --header @- \
            "https://$(bracketed "$KUBERNETES_SERVICE_HOST"):$KUBERNETES_SERVICE_PORT$CONFIG_PATH?pretty=true" 2>&1) ||
        { say "Cannot read $CONFIG_PATH from Kubernetes: ${config% after *}"; return 1; }
    for file in ca.pem clients; do
        printf %b "$(printf %s "$config" | sed -n "s/^ *\"$file\": \"\(.*\)\",*$/\1/p")" >new && mv new "$file"
    done
}

# A ServiceAccount in serviceLogins has an auth method of its own. The others use that of their namespace.
log_in() {
    : >header
    for auth_method in "${POD_NAMESPACE}_" "${POD_NAMESPACE}_$SERVICE"; do
        printf '{"AuthMethod":"%s","BearerToken":"%s","Meta":{"pod":"%s"}}' \
            "$auth_method" "$(cat "$IDENTITY_DIR/token")" "$POD_NAME" >request
        if call POST acl/login --data @request; then
            echo "X-Consul-Token: $(field SecretID)" >header
            logged_in_at=$now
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

log_out() { call POST acl/logout; }
