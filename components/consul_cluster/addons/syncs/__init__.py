"""What the pods that copy from Kubernetes to Consul have in common. See README.md beside this file."""

from pathlib import Path

PROGRAM = Path(__file__).with_name("program")
"""The folder with the program that these pods run."""
