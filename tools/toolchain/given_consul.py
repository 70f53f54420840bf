"""The Consul that the variable CONSUL_BINARY names. It replaces the one that the toolchain builds."""

from __future__ import annotations

import os
import re
from contextlib import suppress
from pathlib import Path

from tools.commands import run
from tools.errors import ToolError

VARIABLE = "CONSUL_BINARY"


def program() -> Path | None:
    """Return the program, or None if the variable is not set."""
    given = os.environ.get(VARIABLE)
    return Path(given).expanduser().absolute() if given else None


def version(of: Path) -> str:
    """Return the version of a Consul as an image's tag has it, such as 2.1.0 or 2.1.0-ent.

    Exits with a message if the file is no Consul: this runs when the parts are imported.
    """
    with suppress(OSError, ToolError):
        if found := re.match(r"Consul v(\S+)", run([of, "version"]).stdout):
            return found[1].replace("+", "-")
    raise SystemExit(
        f"{VARIABLE} = {of} is not a Consul that runs on this machine: set it to the path of the unpacked program of "
        "a release for Linux, or unset it"
    )
