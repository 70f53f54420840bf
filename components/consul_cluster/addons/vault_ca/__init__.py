"""Vault as the CA of the service mesh. See README.md beside this file."""

from pathlib import Path

SCRIPTS = Path(__file__).with_name("scripts")
"""The folder with the programs that run in pods."""
