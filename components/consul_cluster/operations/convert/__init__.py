"""The command `consul-cluster convert`: docs/how-to/convert.md. conversion.py has the steps; only cli.py is impure."""
