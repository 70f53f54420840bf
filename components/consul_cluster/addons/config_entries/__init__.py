"""Intentions and other config entries in the settings. See README.md beside this file."""

from pathlib import Path

SCRIPTS = Path(__file__).with_name("scripts")
"""The folder with the programs that run in pods."""
