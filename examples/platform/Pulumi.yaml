name: consul-platform
description: A Consul cluster with a change that no setting makes
runtime:
  name: python
  options:
    # In a repository of your own, use a virtualenv with the package consul-cluster.
    virtualenv: ../../.venv
options:
  refresh: always
config:
  # Take over objects that exist: what an interrupted update has created, and what `pulumi destroy` keeps.
  kubernetes:upsertExistingObjects:
    value: true
