"""Consul's names in Kubernetes' DNS."""
