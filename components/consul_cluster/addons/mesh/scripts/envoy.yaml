# Envoy's bootstrap, https://www.envoyproxy.io/docs/envoy/v1.39.0/api-v3/config/bootstrap/v3/bootstrap.proto. envoy_files.jq
# replaces each @NAME@ with that variable, and adds a cluster for each check of the application.
# envoy.py replaces the names after a dollar sign. Reasons: mesh/README.md.
node: { id: "@PROXY_ID@", cluster: "@SERVICE@", metadata: { namespace: default, partition: default, node_name: "@NODE@" } }
admin: { address: { pipe: { path: admin.sock } } }
dynamic_resources:
  cds_config: { ads: {} }
  lds_config: { ads: {} }
  ads_config:
    api_type: DELTA_GRPC
    grpc_services:
      - envoy_grpc: { cluster_name: xds, retry_policy: { retry_back_off: { base_interval: $first_pause, max_interval: $longest_pause } } }
# With Envoy's default of 100, it would refuse every HTTP listener: Consul's regular expressions for intentions are larger.
layered_runtime: { layers: [{ name: base, static_layer: { re2.max_program_size.error_level: 1048576 } }] }
# For several_ports.jq.
bootstrap_extensions:
  - name: envoy.bootstrap.internal_listener
    typed_config: { "@type": type.googleapis.com/envoy.extensions.bootstrap.internal_listener.v3.InternalListener }
overload_manager:
  resource_monitors:
    # Without a limit, Envoy logs a warning. Its memory is the real limit.
    - name: envoy.resource_monitors.global_downstream_max_connections
      typed_config:
        "@type": type.googleapis.com/envoy.extensions.resource_monitors.downstream_connections.v3.DownstreamConnectionsConfig
        max_active_downstream_connections: 1000000
    # While idle_connections.sh has 1 in this file, Envoy closes its idle HTTP connections.
    - name: pressure
      typed_config:
        "@type": type.googleapis.com/envoy.extensions.resource_monitors.injected_resource.v3.InjectedResourceConfig
        filename: "@PWD@/pressure"
  actions:
    - name: envoy.overload_actions.reduce_timeouts
      triggers: [{ name: pressure, threshold: { value: 1 } }]
      typed_config:
        "@type": type.googleapis.com/envoy.config.overload.v3.ScaleTimersOverloadActionConfig
        timer_scale_factors: [{ timer: HTTP_DOWNSTREAM_CONNECTION_IDLE, min_timeout: 1s }]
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
    - name: xds
      type: EDS
      eds_cluster_config: { eds_config: { path_config_source: { path: "@PWD@/xds.yaml" } } }
      # The kernel of a busy server still acknowledges packets. A server is lost after 3 s without any (TCP_USER_TIMEOUT).
      connect_timeout: 15s
      upstream_connection_options: { tcp_keepalive: { keepalive_time: 1, keepalive_interval: 1 } }
      upstream_bind_config: { socket_options: [{ level: 6, name: 18, int_value: 3000 }] }
      transport_socket:
        name: tls
        typed_config:
          "@type": type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.UpstreamTlsContext
          common_tls_context:
            alpn_protocols: [h2]
            combined_validation_context:
              default_validation_context:
                match_typed_subject_alt_names: [{ san_type: DNS, matcher: { exact: "@SERVER_HOST@" } }]
              validation_context_sds_secret_config:
                name: ca
                sds_config: { path_config_source: { path: "@PWD@/ca.yaml" } }
      typed_extension_protocol_options:
        envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
          "@type": type.googleapis.com/envoy.extensions.upstreams.http.v3.HttpProtocolOptions
          # For a server that hangs. Consul allows a ping every 15 s.
          explicit_http_config: { http2_protocol_options: { connection_keepalive: { interval: 16s, timeout: 10s } } }
          http_filters:
            - name: token
              typed_config:
                "@type": type.googleapis.com/envoy.extensions.filters.http.header_mutation.v3.HeaderMutation
                mutations:
                  request_mutations:
                    - append: { header: { key: x-consul-token, value: "%UPSTREAM_METADATA(consul:token)%" } }
            # Hold back the start of a stream, until this call times out: the admin interface waits for the end of a request.
            # With a Lua filter here, Envoy would crash at every stop.
            - name: hold
              typed_config:
                "@type": type.googleapis.com/envoy.extensions.filters.http.ext_proc.v3.ExternalProcessor
                grpc_service: { envoy_grpc: { cluster_name: admin } }
                processing_mode: { request_header_mode: SKIP }
                message_timeout: $hold
                failure_mode_allow: true
            - name: codec
              typed_config: { "@type": type.googleapis.com/envoy.extensions.filters.http.upstream_codec.v3.UpstreamCodec }
