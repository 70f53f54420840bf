"""The pinned Go, for machines whose own Go is missing or too old.

Go publishes its releases as modules (https://go.dev/doc/toolchain#download), so any `go` can download one, through the
user's module proxy. GOTOOLCHAIN does the same, but needs Go 1.21, and Debian 12 has 1.19.
"""

from __future__ import annotations

import os
import platform
import shutil
from pathlib import Path
from typing import IO

from tools.toolchain import apt, golang
from tools.toolchain.build_progress import Task
from tools.toolchain.logged_command import run

_MODULE = "golang.org/toolchain"
_GO_MOD_HASH = "h1:8wlg68NqwW7eMnI1aABk/C2pDYXj8mrMY4TyRfiLeS0="


async def make(to: Path, task: Task, log: IO[str]) -> None:
    """Download the pinned Go into `to`/root. `go` refuses a download whose hash differs from that in go.sum."""
    target, checksum = golang.DOWNLOADS[platform.system(), platform.machine()]
    version = f"v0.0.1-{golang.PINNED}.{target}"
    scratch = to / "download"
    scratch.mkdir()
    (scratch / "go.mod").write_text("module download\n")
    (scratch / "go.sum").write_text(f"{_MODULE} {version} {checksum}\n{_MODULE} {version}/go.mod {_GO_MOD_HASH}\n")
    env = os.environ | golang.ISOLATED | {"GOFLAGS": "-modcacherw", "GOMODCACHE": str(scratch / "modules")}
    go = shutil.which("go")
    if go is None:
        await apt.unpack(["golang-go"], scratch / "root", task, log, closure=True)
        (go,) = scratch.glob("root/usr/lib/go-*/bin/go")
        env["GOROOT"] = str(go.parents[1])
    task.now(f"downloading {golang.PINNED}")
    await run([go, "mod", "download", f"{_MODULE}@{version}"], log, cwd=scratch, env=env)
    root = (scratch / "modules" / f"{_MODULE}@{version}").rename(to / "root")
    shutil.rmtree(scratch)
    # A module can contain neither executable files nor the go.mod of another module.
    for program in (*root.glob("bin/*"), *root.glob("pkg/tool/*/*")):
        program.chmod(0o755)
    for file in root.rglob("_go.mod"):
        shutil.copyfile(file, file.with_name("go.mod"))
