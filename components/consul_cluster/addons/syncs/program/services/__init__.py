"""The Service sync, which also registers external services: ../../../catalog/README.md, Services."""
