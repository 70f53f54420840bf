"""The pinned Go, for machines whose own Go is missing or too old: https://go.dev/doc/toolchain#download."""

from __future__ import annotations

import os
import shutil
from pathlib import Path
from typing import IO

from tools.toolchain import apt, golang
from tools.toolchain.build_progress import Task
from tools.toolchain.logged_command import run


async def make(to: Path, task: Task, log: IO[str]) -> None:
    """Let an older `go` download the pinned one into `to`/root. It verifies the download in Go's checksum database."""
    scratch = to / "download"
    scratch.mkdir()
    modules = scratch / "modules"
    env = os.environ | {"GOTOOLCHAIN": golang.PINNED, "GOPATH": str(scratch), "GOMODCACHE": str(modules)}
    go = shutil.which("go")
    if go is None:
        await apt.unpack(["golang-go"], scratch / "root", task, log, closure=True)
        (go,) = scratch.glob("root/usr/lib/go-*/bin/go")
        env["GOROOT"] = str(go.parents[1])
    task.now(f"downloading {golang.PINNED}")
    await run([go, "version"], log, cwd=scratch, env=env)
    # Go makes its downloads read-only.
    await run(["chmod", "-R", "u+w", modules], log, cwd=scratch)
    (root,) = modules.glob("golang.org/toolchain@*")
    root.rename(to / "root")
    shutil.rmtree(scratch)
