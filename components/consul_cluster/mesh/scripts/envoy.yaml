# Envoy's bootstrap, https://www.envoyproxy.io/docs/envoy/v1.39.0/api-v3/config/bootstrap/v3/bootstrap.proto. envoy_files.jq
# replaces each @NAME@ with that variable, and adds a cluster for each check of the application.
# Reasons: mesh/README.md.
node: { id: "@PROXY_ID@", cluster: "@SERVICE@", metadata: { namespace: default, partition: default } }
admin: { address: { pipe: { path: admin.sock } } }
dynamic_resources:
  # Envoy must not wait: its configuration comes through its own listener `client`.
  cds_config: { ads: {}, initial_fetch_timeout: 0.001s }
  lds_config: { ads: {}, initial_fetch_timeout: 0.001s }
  ads_config:
    api_type: DELTA_GRPC
    grpc_services:
      - envoy_grpc: { cluster_name: xds, retry_policy: { retry_back_off: { base_interval: 0.5s, max_interval: 2s } } }
# With Envoy's default of 100, it would refuse every HTTP listener: Consul's regular expressions for intentions are larger.
layered_runtime: { layers: [{ name: base, static_layer: { re2.max_program_size.error_level: 1048576 } }] }
# Without a limit, Envoy logs a warning. Its memory is the real limit.
overload_manager:
  resource_monitors:
    - name: envoy.resource_monitors.global_downstream_max_connections
      typed_config:
        "@type": type.googleapis.com/envoy.extensions.resource_monitors.downstream_connections.v3.DownstreamConnectionsConfig
        max_active_downstream_connections: 1000000
# The labels by which Consul's UI asks Prometheus. Envoy cuts the first group out of a metric's name.
stats_config:
  stats_tags:
    - { tag_name: consul.source.service, fixed_value: "@SERVICE@" }
    - { tag_name: consul.source.namespace, fixed_value: default }
    - { tag_name: consul.source.datacenter, fixed_value: "@DATACENTER@" }
    - { tag_name: consul.destination.full_target, regex: '^cluster\.((.+\.consul)\.)' }
    - { tag_name: consul.destination.service, regex: '^cluster\.(.*?([^.~]+)(?:\.[^.]+){4}\.consul\.)' }
    - { tag_name: consul.destination.namespace, regex: '^cluster\.(.*?([^.]+)(?:\.[^.]+){3}\.consul\.)' }
    - { tag_name: consul.destination.datacenter, regex: '^cluster\.(.*?([^.]+)(?:\.[^.]+){2}\.consul\.)' }
    - { tag_name: consul.upstream.service, regex: '(?:tcp|http)\.upstream\.(([^.]+)(?:\.[^.]+){3}\.)' }
    - { tag_name: consul.upstream.namespace, regex: '(?:tcp|http)\.upstream\.([^.]+\.([^.]+)\.)' }
    - { tag_name: consul.upstream.datacenter, regex: '(?:tcp|http)\.upstream\.((?:[^.]+\.){3}([^.]+)\.)' }
static_resources:
  listeners:
    # A failed health check closes only the connections of a TCP proxy, so the xDS stream passes one.
    - name: client
      address: { pipe: { path: client.sock } }
      filter_chains:
        - filters:
            - name: client
              typed_config:
                "@type": type.googleapis.com/envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
                stat_prefix: client
                cluster: client
                idle_timeout: 0s
    - name: status
      address: { socket_address: { address: "@POD_IP@", port_value: "@STATUS_PORT@" } }
      filter_chains:
        - filters:
            - name: status
              typed_config:
                "@type": type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
                stat_prefix: status
                http_filters:
                  - name: health
                    typed_config:
                      "@type": type.googleapis.com/envoy.extensions.filters.http.health_check.v3.HealthCheck
                      pass_through_mode: false
                      headers: [{ name: ":path", string_match: { exact: /health } }]
                      # The cluster local_app exists when Envoy has its configuration.
                      cluster_min_healthy_percentages: { local_app: { value: 100 } }
                  - name: router
                    typed_config: { "@type": type.googleapis.com/envoy.extensions.filters.http.router.v3.Router }
                route_config:
                  virtual_hosts:
                    - name: status
                      domains: ["*"]
                      routes:
                        - { match: { path: /metrics }, route: { cluster: admin, prefix_rewrite: /stats/prometheus } }
  clusters:
    - name: admin
      load_assignment:
        cluster_name: admin
        endpoints: [{ lb_endpoints: [{ endpoint: { address: { pipe: { path: admin.sock } } } }] }]
    - name: client
      type: EDS
      eds_cluster_config: { eds_config: { path_config_source: { path: "@PWD@/client.yaml" } } }
      connect_timeout: 2s
      # TCP_USER_TIMEOUT, in milliseconds: a check or stream fails if the client acknowledges no packet. Without it, Envoy takes a
      # stopped client for healthy for 10 s, connects to its new agent, gets a partial configuration, and drops calls.
      upstream_bind_config: { socket_options: [{ level: 6, name: 18, int_value: 2000 }] }
      # A client keeps the xDS stream open after it has lost the proxy's registration. This check closes the stream.
      health_checks:
        - http_health_check:
            path: /v1/agent/service/@PROXY_ID@
            request_headers_to_add: [{ header: { key: x-consul-token, value: "%UPSTREAM_METADATA(consul:token)%" } }]
          tls_options: { alpn_protocols: [http/1.1] }
          timeout: 10s
          interval: 2s
          no_traffic_interval: 2s
          healthy_threshold: 1
          unhealthy_threshold: 1
      close_connections_on_host_health_failure: true
      common_lb_config: { healthy_panic_threshold: { value: 0 } }
      transport_socket:
        name: tls
        typed_config:
          "@type": type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.UpstreamTlsContext
          common_tls_context:
            alpn_protocols: [h2]
            combined_validation_context:
              default_validation_context:
                match_typed_subject_alt_names: [{ san_type: DNS, matcher: { exact: "@CLIENT_HOST@" } }]
              validation_context_sds_secret_config:
                name: ca
                sds_config: { path_config_source: { path: "@PWD@/ca.yaml" } }
    - name: xds
      type: EDS
      eds_cluster_config: { eds_config: { path_config_source: { path: "@PWD@/xds.yaml" } } }
      typed_extension_protocol_options:
        envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
          "@type": type.googleapis.com/envoy.extensions.upstreams.http.v3.HttpProtocolOptions
          explicit_http_config: { http2_protocol_options: {} }
          http_filters:
            - name: token
              typed_config:
                "@type": type.googleapis.com/envoy.extensions.filters.http.header_mutation.v3.HeaderMutation
                mutations:
                  request_mutations:
                    - append: { header: { key: x-consul-token, value: "%UPSTREAM_METADATA(consul:token)%" } }
            - name: codec
              typed_config: { "@type": type.googleapis.com/envoy.extensions.filters.http.upstream_codec.v3.UpstreamCodec }
