"""Pulumi.prod.yaml as it is shipped, and the programs of other projects."""
