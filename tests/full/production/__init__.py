"""Production: the README's program, and Pulumi.prod.yaml from its first update to its teardown."""
