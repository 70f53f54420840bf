config:
  consul-cluster:environment: production
  # Use a StorageClass with network-attached volumes and volumeBindingMode WaitForFirstConsumer.
  consul-cluster:storageClass: standard
  # For other sizes than the defaults of production, see docs/reference/capacity.md.
