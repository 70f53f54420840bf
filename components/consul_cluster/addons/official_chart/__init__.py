"""HashiCorp's Helm chart beside this cluster, for the Gateway API. See README.md beside this file."""
