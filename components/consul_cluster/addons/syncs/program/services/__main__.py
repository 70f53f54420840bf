"""Run the sync of Services."""

from ..pod import run
from .sync import Config, start

run(Config, start)
