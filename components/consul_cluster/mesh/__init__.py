"""The service mesh: Envoy, the mesh gateway, and what HashiCorp's Helm chart needs."""
