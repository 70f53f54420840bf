# A Consul cluster from a TypeScript program, on the cluster of your kubeconfig's current context:
#
#   pulumi install                 # generates the package's SDK in sdks/, and installs the dependencies
#   pulumi stack init dev
#   pulumi up
#
# See docs/how-to/other-languages.md.
name: consul-from-typescript
description: A Consul cluster, declared in TypeScript
runtime: nodejs
options:
  refresh: always
packages:
  # From another repository: `pulumi package add github.com/<owner>/<this repository>/plugin@<version>`.
  consul-cluster: ../../plugin
