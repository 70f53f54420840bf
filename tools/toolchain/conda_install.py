"""Programs from conda-forge, in an environment of their own."""

from __future__ import annotations

import shutil
from pathlib import Path
from typing import IO

from tools.toolchain.build_progress import Task
from tools.toolchain.errors import ToolchainError
from tools.toolchain.logged_command import run
from tools.toolchain.part_kinds import CondaPart


async def make(part: CondaPart, to: Path, task: Task, log: IO[str]) -> None:
    """Install the packages of `part` into `to`/root, and link `to`/bin to their programs."""
    if shutil.which("micromamba") is None:
        raise ToolchainError(
            f"`micromamba` was not found on the PATH: the part {part.name!r} takes its programs from conda-forge. "
            "Install it: https://mamba.readthedocs.io/en/latest/installation/micromamba-installation.html"
        )
    task.now("installing packages")
    downloads = to / "downloads"
    # Packages write their own path into their files, and `to` is renamed at the end.
    places = ["--root-prefix", downloads, "--prefix", to / "root", "--relocate-prefix", part.folder / "root"]
    packages = ["--override-channels", "--channel", "conda-forge", "--no-deps", "--file", part.packages]
    await run(["micromamba", "create", "--yes", "--always-copy", *places, *packages], log, cwd=to)
    shutil.rmtree(downloads, ignore_errors=True)
    (to / "bin").symlink_to("root/bin")
