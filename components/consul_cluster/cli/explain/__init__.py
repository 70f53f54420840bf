"""The command `consul-cluster explain`: why a pod is not found, or its calls fail."""
