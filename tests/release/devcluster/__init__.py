"""The local Kubernetes."""
