"""Gateways, peers, and agents outside Kubernetes."""
