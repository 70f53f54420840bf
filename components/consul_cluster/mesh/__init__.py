"""The service mesh: Envoy, the gateways, and what HashiCorp's Helm chart needs."""
