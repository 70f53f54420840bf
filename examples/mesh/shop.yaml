# Two services in the mesh, of which `web` calls `db`, for a namespace in `meshNamespaces`: docs/how-to/addons/mesh.md
apiVersion: v1
kind: ServiceAccount
metadata: { name: db }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: db }
spec:
  replicas: 2
  selector: { matchLabels: { app: db } }
  template:
    metadata:
      labels: { app: db }
      annotations:
        consul-cluster/port: "5432"
        consul-cluster/mesh: "true" # it accepts requests, and has no upstreams
    spec:
      serviceAccountName: db
      securityContext: { runAsNonRoot: true, runAsUser: 10200, seccompProfile: { type: RuntimeDefault } }
      containers:
        - name: db
          # Replace both by your application. This one answers every request with the name of its pod.
          image: hashicorp/consul:1.22.7
          command:
            - sh
            - -c
            - |
              trap 'exit 0' TERM
              nc -ll -p 5432 -e sh -c 'grep -qx . && printf "HTTP/1.0 200 OK\r\n\r\n$HOSTNAME\n"' & wait
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
---
apiVersion: v1
kind: ServiceAccount
metadata: { name: web }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: web }
spec:
  selector: { matchLabels: { app: web } }
  template:
    metadata:
      labels: { app: web }
      annotations:
        consul-cluster/port: "8080"
        consul-cluster/mesh: "db:5432" # it finds db at 127.0.0.1:5432
    spec:
      serviceAccountName: web
      securityContext: { runAsNonRoot: true, runAsUser: 10200, seccompProfile: { type: RuntimeDefault } }
      containers:
        - name: web
          # This one answers every request with the answer of db.
          image: hashicorp/consul:1.22.7
          command:
            - sh
            - -c
            - |
              trap 'exit 0' TERM
              nc -ll -p 8080 -e sh -c 'grep -qx . && curl --silent --include 127.0.0.1:5432' & wait
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
