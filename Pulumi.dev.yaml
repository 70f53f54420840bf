config:
  consul-cluster:environment: development
  # For the ingress controller of the local Kubernetes. On other clusters, `pulumi up` prints another way to the web UI.
  consul-cluster:ingressEnabled: "true"
  consul-cluster:ingressClass: devcluster
  consul-cluster:ingressHost: consul.localhost
  # The HTTPS port of the local Kubernetes. `make up` changes this line if the local Kubernetes uses another port.
  consul-cluster:ingressPort: "18443"
  consul-cluster:ingressNamespace: ingress
