"""IPv6, and the oldest supported Kubernetes."""
