"""Vault as the CA of the mesh."""
