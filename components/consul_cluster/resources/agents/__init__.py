"""The Consul agents: the objects that they mount, their pods, servers and clients."""

from pathlib import Path

SCRIPTS = Path(__file__).with_name("scripts")
"""The folder with the shell scripts."""
