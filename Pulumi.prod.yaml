config:
  consul-cluster:environment: production
  # Use a StorageClass with network-attached volumes and volumeBindingMode WaitForFirstConsumer.
  consul-cluster:storageClass: standard
  # CPU limits: 2 or more whole CPUs. A throttled agent delays Raft's heartbeats. Consul runs as many threads as the limit has CPUs, and
  # at least 2 (since Go 1.25), so such a limit hardly ever throttles it.
  # Ephemeral storage: the log, and snapshots while a server sends them. A snapshot is smaller than the server's memory.
  # Its request equals its limit, because GKE Autopilot lowers the limit to the request.
  consul-cluster:serverResources:
    requests: { cpu: 500m, memory: 1Gi, ephemeralStorage: 4Gi }
    limits: { cpu: "4", memory: 2Gi, ephemeralStorage: 4Gi }
  # With more than 100 pods in the mesh, set envoyReconnectSeconds. With more than 1,000, also raise the servers' memory.
  # Run at least three clients, and at least one for every 100 registered pods outside the mesh:
  # docs/reference/capacity.md.
  consul-cluster:clientReplicas: 3
  consul-cluster:clientResources:
    requests: { cpu: 100m, memory: 256Mi, ephemeralStorage: 512Mi }
    limits: { cpu: "2", memory: 512Mi, ephemeralStorage: 512Mi }
