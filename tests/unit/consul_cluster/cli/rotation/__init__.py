"""Unit tests of consul_cluster.cli.rotation."""
