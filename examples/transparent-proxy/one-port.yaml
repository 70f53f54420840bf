# Two services on the same port, of which `front` calls `back` by its Service: docs/how-to/addons/transparent-proxy.md
apiVersion: v1
kind: ServiceAccount
metadata: { name: back }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: back }
spec:
  selector: { matchLabels: { app: back } }
  template:
    metadata:
      labels: { app: back }
      annotations:
        consul-cluster/port: "9080"
        consul-cluster/mesh: "true" # it calls nobody, so it needs no privilege
    spec:
      serviceAccountName: back
      securityContext: { runAsNonRoot: true, runAsUser: 10200, seccompProfile: { type: RuntimeDefault } }
      containers:
        - name: back
          # This application answers with the name of its pod.
          image: hashicorp/consul:1.22.7
          command:
            - sh
            - -c
            - |
              trap 'exit 0' TERM
              nc -ll -p 9080 -e sh -c 'grep -qx . && printf "HTTP/1.0 200 OK\r\n\r\n$HOSTNAME\n"' & wait
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
---
apiVersion: v1
kind: Service
metadata: { name: back }
spec:
  selector: { app: back }
  ports: [{ port: 9080 }]
---
apiVersion: v1
kind: ServiceAccount
metadata: { name: front }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: front }
spec:
  selector: { matchLabels: { app: front } }
  template:
    metadata:
      labels: { app: front }
      annotations:
        consul-cluster/port: "9080"
        consul-cluster/mesh: transparent
    spec:
      serviceAccountName: front
      securityContext: { runAsNonRoot: true, runAsUser: 10200, seccompProfile: { type: RuntimeDefault } }
      containers:
        - name: front
          # This application answers with the answer of back.
          image: hashicorp/consul:1.22.7
          command:
            - sh
            - -c
            - |
              trap 'exit 0' TERM
              nc -ll -p 9080 -e sh -c 'grep -qx . && curl --silent --include back:9080' & wait
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
