"""The command `consul-cluster convert`: docs/convert.md. conversion.py has its steps; only cli.py is not pure."""
