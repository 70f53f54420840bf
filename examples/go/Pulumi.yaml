# A Consul cluster from a Go program, on the cluster of your kubeconfig's current context:
#
#   pulumi install                 # generates the package's SDK in sdks/, and installs the dependencies
#   pulumi stack init dev
#   pulumi up
#
# See docs/how-to/other-languages.md.
name: consul-from-go
description: A Consul cluster, declared in Go
runtime: go
options:
  refresh: always
packages:
  # From another repository: `pulumi package add github.com/<owner>/<this repository>/plugin@<version>`.
  consul-cluster: ../../plugin
