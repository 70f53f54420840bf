# What the sidecar of a pod in the mesh does for Envoy. register.sh follows, and calls `write_envoy_files`. $2 is bootstrap.awk, and
# $3 is envoy.yaml. Reasons: applications/README.md.
bootstrap=$2 template=$3 has_envoy=yes proxy=-sidecar-proxy written_for=

# `publish FILE`: write the standard input into a file at once. Envoy notices a file that is moved.
publish() { cat >next && mv next "$1"; }

# `publish_endpoint CLUSTER FIELDS`: write the only endpoint of one of Envoy's clusters, with the token as its metadata.
publish_endpoint() {
    {
        echo "resources: [{ '@type': type.googleapis.com/envoy.config.endpoint.v3.ClusterLoadAssignment, cluster_name: $1,"
        echo "  endpoints: [{ lb_endpoints: [{ endpoint: { $2 },"
        echo "    metadata: { filter_metadata: { consul: { token: \"$(cut -d ' ' -f 2 header)\" } } } }] }] }]"
    } | publish "$1.yaml"
}

# Tell Envoy which CAs to trust, which client has its registration, and its token.
write_envoy_files() {
    [ ca.yaml -nt ca.pem ] || {
        echo 'resources: [{ "@type": type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.Secret, name: ca,'
        echo "  validation_context: { trusted_ca: { inline_bytes: \"$(base64 ca.pem | tr -d '\n')\" } } }]"
    } | publish ca.yaml
    [ "$written_for" != "$node" ] || return 0
    # Give the client time to collect a new proxy's configuration. Envoy would delete the listeners that a partial one lacks.
    pause 1
    # $client may be the address of several clients. The filter leaves out the node's services.
    call GET "catalog/node/$node?stale&filter=ID==%22%22" && [ "$(field Address)" ] || return 0
    publish_endpoint xds "address: { pipe: { path: client.sock } }"
    address="socket_address: { address: \"$(field Address)\", port_value: $GRPC_PORT }"
    publish_endpoint client "address: { $address }, health_check_config: { port_value: ${CLIENT_URL##*:} }"
    printf %s "$template" | DATACENTER=$(field Datacenter) PROXY_ID=$INSTANCE$proxy awk "$bootstrap" | publish envoy.yaml
    written_for=$node
}
