"""The sync of Services and external services: ../../../catalog/README.md, Services."""
