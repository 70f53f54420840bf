# A way into the mesh: the Service `edge` takes calls without mutual TLS, and passes them on to `web`.
# See docs/how-to/addons/mesh.md
apiVersion: v1
kind: ServiceAccount
metadata: { name: edge }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: edge }
spec:
  selector: { matchLabels: { app: edge } }
  template:
    metadata:
      labels: { app: edge }
      annotations:
        consul-cluster/port: "8000"
        consul-cluster/mesh: "web:8080"
        consul-cluster/open-ports: "8000" # to everybody, without mutual TLS
    spec:
      serviceAccountName: edge
      securityContext: { runAsNonRoot: true, runAsUser: 10200, seccompProfile: { type: RuntimeDefault } }
      containers:
        - name: edge
          # Any proxy can pass port 8000 on to 127.0.0.1:8080, such as nginx with `proxy_pass http://127.0.0.1:8080`.
          image: envoyproxy/envoy:v1.39.3
          command: [envoy, --disable-hot-restart, --concurrency, "1", --config-yaml]
          args:
            - |
              static_resources:
                listeners:
                  - address: { socket_address: { address: 0.0.0.0, port_value: 8000 } }
                    filter_chains:
                      - filters:
                          - name: web
                            typed_config:
                              "@type": type.googleapis.com/envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
                              stat_prefix: web
                              cluster: web
                clusters:
                  - name: web
                    load_assignment:
                      cluster_name: web
                      endpoints:
                        - lb_endpoints:
                            - endpoint: { address: { socket_address: { address: 127.0.0.1, port_value: 8080 } } }
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
---
apiVersion: v1
kind: Service
metadata: { name: edge }
spec:
  type: ClusterIP # behind an Ingress; or LoadBalancer
  selector: { app: edge }
  ports: [{ port: 80, targetPort: 8000 }]
