# Settings for the nodes in cluster.yaml. The first `make up CLUSTER=kind` copies them to Pulumi.kind.yaml.
encryptionsalt: v1:FHA2fdMk4js=:v1:PwJeUJs8qzD52c7U:cwdlptT2ZfyuX7TAEY7LeucMkgEsog==
config:
  consul-cluster:environment: development
  consul-cluster:storageClass: standard # kind's provisioner creates the volumes on the nodes
