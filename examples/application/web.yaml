# Two instances of the service `web`, for a namespace in `clientNamespaces`: docs/how-to/addons/applications.md
apiVersion: v1
kind: ServiceAccount
metadata: { name: web }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: web }
spec:
  replicas: 2
  minReadySeconds: 5 # time for Consul's first check, before an old pod stops
  selector: { matchLabels: { app: web } }
  template:
    metadata:
      labels: { app: web }
      annotations:
        consul-cluster/port: "8080"
        consul-cluster/check: /health
    spec:
      serviceAccountName: web # the name of the service
      securityContext: { runAsNonRoot: true, runAsUser: 10200, seccompProfile: { type: RuntimeDefault } }
      containers:
        - name: web
          # Replace both by your application. This one answers every request with "ok".
          image: hashicorp/consul:1.22.7
          command:
            - sh
            - -c
            - |
              trap exit TERM
              nc -ll -p 8080 -e sh -c 'grep -qx .; printf "HTTP/1.0 200 OK\r\n\r\nok\n"' & wait
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
