"""The network, TLS, tokens and the mesh of a running cluster."""
