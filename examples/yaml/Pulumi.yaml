# A Consul cluster from a Pulumi YAML program, beside that of the stack dev. In this repository, after `make up`:
#
#   eval "$(make -s env)"
#   toolchain build languages      # leave out this line and the next if you installed Pulumi: it includes YAML
#   export PATH="$(dirname "$(toolchain path pulumi-language-yaml)"):$PATH"
#   cd examples/yaml
#   pulumi stack init dev
#   pulumi up                      # https://consul-yaml.localhost:18443, or the port that `devcluster up` prints
#   pulumi destroy
#
# See docs/how-to/other-languages.md.
name: consul-from-yaml
description: A Consul cluster, declared in YAML
runtime: yaml
packages:
  # From another repository: `pulumi package add github.com/<owner>/<this repository>/plugin@<version>`.
  consul-cluster: ../../plugin
resources:
  consul:
    type: consul-cluster:ConsulCluster
    properties:
      environment: development
      namespace: consul-yaml # differs from that of the stack dev, as does ingressHost: two clusters cannot share them
      serverReplicas: 3
      clientReplicas: 2
      serverResources:
        requests: { cpu: 100m, memory: 128Mi }
        limits: { memory: 512Mi }
      storageNodes: [node-1, node-2, node-3]
      ingressEnabled: true
      ingressClass: devcluster
      ingressHost: consul-yaml.localhost
      ingressPort: 18443
      ingressNamespace: ingress
outputs:
  httpsAddress: ${consul.httpsAddress}
  serverHosts: ${consul.serverHosts}
  uiUrl: ${consul.uiUrl}
  gossipKey: ${consul.gossipKey}
