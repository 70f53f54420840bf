"""The command `consul-cluster convert`: docs/how-to/convert.md.

conversion.py has the steps. Only cli.py and files.py are impure.
"""
