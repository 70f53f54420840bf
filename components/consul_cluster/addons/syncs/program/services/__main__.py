"""Run the Service sync."""

from ..pod import run
from .sync import Config, start

run(Config, start)
