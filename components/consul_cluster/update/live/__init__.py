"""What the live objects in Kubernetes say about a running cluster, for updates and for `consul-cluster status`."""
