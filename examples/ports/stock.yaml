# A service with two ports in the mesh and an open one, and its caller: docs/how-to/addons/ports.md
apiVersion: v1
kind: ServiceAccount
metadata: { name: stock }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: stock }
spec:
  selector: { matchLabels: { app: stock } }
  template:
    metadata:
      labels: { app: stock }
      annotations:
        consul-cluster/mesh: "true"
        consul-cluster/port: "http=8080, rpc=9080"
        consul-cluster/open-ports: "9090"
        consul-cluster/envoy-resources: "limits.cpu=1500m, limits.memory=512Mi"
    spec:
      serviceAccountName: stock
      securityContext: { runAsNonRoot: true, runAsUser: 10200, seccompProfile: { type: RuntimeDefault } }
      containers:
        - name: stock
          # This application answers with the number of the port.
          image: hashicorp/consul:1.22.7
          command:
            - sh
            - -c
            - |
              trap 'exit 0' TERM
              for port in 8080 9080 9090; do
                nc -ll -p $port -e sh -c 'grep -qx . && printf "HTTP/1.0 200 OK\r\n\r\nport $0\n"' $port &
              done
              wait
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
---
apiVersion: v1
kind: ServiceAccount
metadata: { name: till }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: till }
spec:
  selector: { matchLabels: { app: till } }
  template:
    metadata:
      labels: { app: till }
      annotations:
        consul-cluster/mesh: "true"
        consul-cluster/upstreams: "stock:8080, stock:9080"
    spec:
      serviceAccountName: till
      securityContext: { runAsNonRoot: true, runAsUser: 10200, seccompProfile: { type: RuntimeDefault } }
      containers:
        - name: till
          # This application only waits.
          image: hashicorp/consul:1.22.7
          command:
            - sh
            - -c
            - |
              trap 'exit 0' TERM
              sleep infinity & wait
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
