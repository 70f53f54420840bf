# Values for HashiCorp's Helm chart, as input for `consul-cluster convert`: docs/how-to/convert.md
global:
  name: consul
  datacenter: dc1
  tls:
    enabled: true
  acls:
    manageSystemACLs: true
  gossipEncryption:
    autoGenerate: true
server:
  replicas: 3 # one may fail
connectInject:
  enabled: true
  sidecarProxy:
    # The bookshop has few visitors.
    resources:
      requests: { cpu: 25m, memory: 48Mi }
      limits: { cpu: 500m, memory: 128Mi }
ui:
  enabled: true
