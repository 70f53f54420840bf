"""Files of a Go module, such as custom resource definitions."""

from __future__ import annotations

import json
import shutil
from pathlib import Path
from typing import IO

from tools.toolchain import golang
from tools.toolchain.build_progress import Task
from tools.toolchain.logged_command import run
from tools.toolchain.part_kinds import ModuleFilesPart


async def make(part: ModuleFilesPart, to: Path, task: Task, log: IO[str]) -> None:
    """Copy the files into `to`."""
    task.now(f"downloading {part.origin}")
    said: list[str] = []
    command = ["go", "mod", "download", "-json", part.origin]
    await run(command, log, cwd=part.module, env=golang.environment(), each=said.append)
    for file in Path(json.loads("\n".join(said))["Dir"]).glob(part.pattern):
        shutil.copyfile(file, to / file.name)
