# A way into the mesh: the Service `edge` takes calls without mutual TLS, and passes them on to `web`. See docs/mesh.md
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
    spec:
      serviceAccountName: edge
      securityContext: { runAsNonRoot: true, runAsUser: 10200, seccompProfile: { type: RuntimeDefault } }
      containers:
        - name: edge
          # Replace both by a proxy, such as nginx with `proxy_pass http://127.0.0.1:8080`.
          image: hashicorp/consul:1.22.7
          command: [sh, -c, "trap exit TERM; nc -ll -p 8000 -e nc 127.0.0.1 8080 & wait"]
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
---
apiVersion: v1
kind: Service
metadata: { name: edge }
spec:
  type: ClusterIP # behind an Ingress; or LoadBalancer
  selector: { app: edge }
  ports: [{ port: 80, targetPort: 8000 }]
---
# The stack's NetworkPolicy closes the pod. This one opens a port, to everybody.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: edge }
spec:
  podSelector: { matchLabels: { app: edge } }
  ingress: [{ ports: [{ port: 8000 }] }]
