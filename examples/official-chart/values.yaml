# Values for HashiCorp's chart 1.9.11: it runs the Gateway API, and uses the servers of this stack.
# See docs/how-to/addons/official-chart.md.
global:
  name: consul-gateways
  enabled: false # no servers, clients or UI
  datacenter: dc1 # the stack's `datacenter`
  tls:
    enabled: true
    caCert:
      secretName: consul-chart
      secretKey: ca.pem
  acls:
    manageSystemACLs: true
    bootstrapToken:
      secretName: consul-chart
      secretKey: token

externalServers:
  enabled: true
  # Both are consul.NAMESPACE.svc, with the stack's `namespace`. The chart calls IP addresses, so it needs the name to verify.
  hosts: [consul.consul.svc]
  tlsServerName: consul.consul.svc
  httpsPort: 8501
  grpcPort: 8503
  k8sAuthMethodHost: https://kubernetes.default.svc
  # Find the servers by DNS only: with `serverAddresses`, they advertise addresses that do not have these ports.
  skipServerWatch: true

# With DNS, the chart would let callers without a token read all services and nodes.
dns:
  enabled: false

connectInject:
  enabled: true # its pod also has the controllers of gateways
  transparentProxy:
    defaultEnabled: false
  # Matches no ServiceAccount. By default, those of all namespaces could log in as the service with their name.
  # Each gateway gets a binding rule of its own. The chart passes this value to a shell, so it has no quotes or spaces.
  aclBindingRuleSelector: serviceaccount.namespace==no_namespace
  # Matches no namespace. By default, no Consul server could start while the webhook is down, and the webhook needs a server.
  namespaceSelector: |
    matchExpressions:
      - key: kubernetes.io/metadata.name
        operator: DoesNotExist
