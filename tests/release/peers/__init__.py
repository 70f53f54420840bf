"""Peers in two Kubernetes clusters."""
