# How the sidecar of a mesh gateway gets the cluster's addresses and its token: from files, because it is in the cluster's namespace.
# mesh.sh comes first, and register.sh follows. A gateway is its own proxy, and Envoy has no application to check.
proxy= PORT=$MESH_PORT

fetch_config() {
    for file in ca.pem clients; do
        cat "$CONFIG_DIR/$file" >new && mv new "$file"
    done
}

log_in() {
    echo "X-Consul-Token: $(cat "$CONSUL_HTTP_TOKEN_FILE")" >header
    logged_in_at=$now
}

log_out() { :; }
