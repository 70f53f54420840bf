"""Go programs, from the module that pins them."""

from __future__ import annotations

import asyncio
import shutil
from pathlib import Path
from typing import IO

from tools.toolchain import cache, consul_source, golang
from tools.toolchain.build_progress import COMPILING, LINKING, Task
from tools.toolchain.logged_command import run
from tools.toolchain.part_kinds import ConsulPart, GoPart

_DOWNLOADING = "go: downloading "


async def make(part: GoPart, to: Path, task: Task, log: IO[str]) -> None:
    """Build the program of `part` into `to`/bin, and link it to its other names."""
    if not isinstance(part, ConsulPart):
        await _compile(part, part.module, to, task, log)
        return
    task.now("downloading Consul")
    module = shutil.copytree(part.module, to / "module")
    await asyncio.to_thread(consul_source.write, part, module)
    await _compile(part, module, to, task, log)
    shutil.rmtree(module)


async def _compile(part: GoPart, module: Path, to: Path, task: Task, log: IO[str]) -> None:
    programs = to / "bin"
    programs.mkdir()
    program = programs / part.makes[0]
    env = golang.environment(part.family)

    packages = await _stale(part, module, task, log)
    task.now(COMPILING, packages)

    def count(line: str) -> None:
        task.done += 1
        if task.done >= packages:
            task.now(LINKING)

    variables = [f"-X {name}={value}" for name, value in part.variables]
    linker = " ".join((*golang.LINKER_FLAGS, *variables))
    timings = f"-debug-actiongraph={cache.action_graph(part.name)}"
    command = ["go", "build", "-v", timings, *_flags(part), f"-ldflags={linker}", "-o", program, part.main]
    await run(command, log, cwd=module, env=env, each=count)
    for name in part.makes[1:]:
        (programs / name).hardlink_to(program)

    for file in part.beside:
        origin, path = file.split("@")
        folder: list[str] = []
        await run(["go", "list", "-m", "-f", "{{.Dir}}", origin], log, cwd=module, env=env, each=folder.append)
        shutil.copyfile(Path(folder[-1], path), programs / Path(path).name)

    for library in part.libraries:
        compiled: list[str] = []
        command = ["go", "list", "-export", *_flags(part), "-f", "{{.Export}}", library]
        await run(command, log, cwd=module, env=env, each=compiled.append)
        file = to / "lib" / f"{library}.a"
        file.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(compiled[-1], file)


def _flags(part: GoPart) -> list[str]:
    return [*golang.FLAGS, f"-tags={','.join(part.tags)}"]


async def _stale(part: GoPart, module: Path, task: Task, log: IO[str]) -> int:
    """Download the modules and return how many packages are to be compiled."""
    task.now("downloading modules")
    packages = 0

    def count(line: str) -> None:
        nonlocal packages
        if line.startswith(_DOWNLOADING):
            task.done += 1
        elif line:
            packages += 1

    stale = "{{if .Stale}}{{.ImportPath}}{{end}}"
    command = ["go", "list", "-deps", *_flags(part), "-f", stale, part.main]
    await run(command, log, cwd=module, env=golang.environment(part.family), each=count)
    return packages
