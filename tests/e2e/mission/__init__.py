"""The mission of `make test`."""
