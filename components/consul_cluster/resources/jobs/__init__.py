"""The Jobs that check and prepare the cluster, their scripts, and the evidence that an update has run."""

from pathlib import Path

SCRIPTS = Path(__file__).with_name("scripts")
"""The folder with the shell scripts."""
