"""The command `consul-cluster convert`: docs/how-to/convert.md. conversion.py has its steps; only cli.py is not pure."""
