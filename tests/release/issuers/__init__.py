"""Certificates from cert-manager."""
