"""Java libraries from Maven Central, in a folder of their own."""

from __future__ import annotations

import hashlib
import shutil
from pathlib import Path
from typing import IO

from tools.toolchain.build_progress import Task
from tools.toolchain.errors import ToolchainError
from tools.toolchain.logged_command import run
from tools.toolchain.part_kinds import MavenPart


async def make(part: MavenPart, to: Path, task: Task, log: IO[str]) -> None:
    """Copy the dependencies of the part's pom.xml into `to`/lib, for use as class path."""
    if shutil.which("mvn") is None:
        raise ToolchainError(
            f"`mvn` was not found on the PATH: the part {part.name!r} takes its libraries from Maven Central. "
            "Install Maven, such as Debian's package `maven`."
        )
    task.now("downloading libraries")
    downloads = to / "downloads"
    shutil.copy(part.project / "pom.xml", to)  # Maven writes beside it
    places = [f"-Dmaven.repo.local={downloads}", f"-DoutputDirectory={to / 'lib'}"]
    await run(["mvn", "--batch-mode", *places, "dependency:copy-dependencies"], log, cwd=to)
    shutil.rmtree(downloads, ignore_errors=True)
    # Maven has no lock file.
    found = {f"{hashlib.sha256(jar.read_bytes()).hexdigest()}  {jar.name}" for jar in (to / "lib").iterdir()}
    if different := found ^ set(part.checksums.read_text().splitlines()):
        lines = (f"{'+' if line in found else '-'} {line}" for line in sorted(different))
        advice = f"If you changed pom.xml, add the lines with + to {part.checksums}, and remove those with -."
        raise ToolchainError("\n".join((*lines, "", f"These libraries are not the pinned ones. {advice}")))
