# A pod that calls `db` of shop.yaml by its usual name: docs/how-to/addons/upstreams.md
apiVersion: v1
kind: ServiceAccount
metadata: { name: report }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: report }
spec:
  selector: { matchLabels: { app: report } }
  template:
    metadata:
      labels: { app: report }
      annotations:
        consul-cluster/mesh: "true"
        consul-cluster/upstreams: "db:80" # http://db/ leads through Envoy
    spec:
      serviceAccountName: report
      securityContext: { runAsNonRoot: true, runAsUser: 10200, seccompProfile: { type: RuntimeDefault } }
      containers:
        - name: report
          # Replace both by your application. This one only waits.
          image: hashicorp/consul:1.22.7
          command: [sh, -c, "trap exit TERM; sleep infinity & wait"]
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
