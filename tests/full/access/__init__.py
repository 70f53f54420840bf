"""Tokens, logins, registration, DNS, monitoring and snapshots."""
