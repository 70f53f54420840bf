# A Service that becomes the service `cart` in Consul, for a namespace in `clientNamespaces`:
# docs/how-to/addons/services.md
apiVersion: v1
kind: Service
metadata:
  name: cart
  annotations: { consul-cluster/service: "true" }
spec:
  selector: { app: cart }
  ports: [{ name: http, port: 80, targetPort: 8080 }]
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: cart }
spec:
  replicas: 2
  selector: { matchLabels: { app: cart } }
  template:
    metadata: { labels: { app: cart } }
    spec:
      securityContext: { runAsNonRoot: true, runAsUser: 10200, seccompProfile: { type: RuntimeDefault } }
      containers:
        - name: cart
          # Replace both by your application. This one answers every request with the name of its pod.
          image: hashicorp/consul:1.22.7
          command:
            - sh
            - -c
            - |
              trap exit TERM
              nc -ll -p 8080 -e sh -c 'grep -qx . && printf "HTTP/1.0 200 OK\r\n\r\n$HOSTNAME\n"' & wait
          readinessProbe: { httpGet: { port: 8080 }, periodSeconds: 2 }
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
