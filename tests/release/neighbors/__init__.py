"""Traefik's Gateway, and a peering with a plain Consul."""
