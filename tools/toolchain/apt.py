"""Download Debian packages with apt and unpack them. Nothing is installed, and the machine's package lists stay."""

from __future__ import annotations

import asyncio
import shutil
from collections.abc import Sequence
from fnmatch import fnmatchcase
from pathlib import Path
from typing import IO, TYPE_CHECKING

from tools import commands
from tools.toolchain.errors import MissingPackageError, ToolchainError
from tools.toolchain.logged_command import run

if TYPE_CHECKING:  # `make doctor` imports this module before rich is installed
    from tools.toolchain.build_progress import Task

_TIME_64 = "t64"
"""The suffix that many libraries have in Debian 13 and Ubuntu 24.04."""

_LIMIT_SECONDS = 300


def check() -> None:
    """Raise ToolchainError if apt is missing."""
    for tool in ("apt-get", "apt-cache", "dpkg-deb"):
        if shutil.which(tool) is None:
            raise ToolchainError(
                f"`{tool}` was not found: the local Kubernetes takes etcd, containerd and others from Debian packages. "
                "Use a Debian or Ubuntu machine, Docker (make up CLUSTER=kind), "
                "or your own cluster (make up CLUSTER=current)."
            )


def offered(packages: Sequence[str], options: Sequence[str] = ()) -> dict[str, str]:
    """Return this release's name for each of the packages that apt's lists have. A virtual package does not count."""
    names = [(package, package + suffix) for package in packages for suffix in ("", _TIME_64)]
    # Ignore installed packages, which may be left from an older release, and write no cache of this view.
    only_lists = ["-oDir::State::status=/dev/null", "-oDir::Cache::pkgcache=", "-oDir::Cache::srcpkgcache="]
    command = ["apt-cache", *options, *only_lists, "show", *(name for _, name in names)]
    shown = commands.run(command, error=ToolchainError, check=False, limit_seconds=_LIMIT_SECONDS).stdout.splitlines()
    return {package: name for package, name in names if f"Package: {name}" in shown}


async def unpack(
    packages: Sequence[str], root: Path, task: Task, log: IO[str], *, closure: bool = False, without: Sequence[str] = ()
) -> None:
    """Unpack the packages into `root`. With `closure`, unpack their dependencies too, except those in `without`."""
    check()
    scratch = root.with_name("apt")
    archives = scratch / "archives"
    for folder in (scratch / "lists", archives):
        (folder / "partial").mkdir(parents=True)
    await _download(_closure(scratch) if closure else ["download"], packages, archives, task, log)
    files = [file for file in sorted(archives.glob("*.deb")) if not _matches(file, without)]
    task.now("unpacking", len(files))
    for file in files:
        await run(["dpkg-deb", "--extract", file, root], log, cwd=scratch)
        task.done += 1
    shutil.rmtree(scratch)


def _matches(archive: Path, patterns: Sequence[str]) -> bool:
    name = archive.name.split("_")[0].removesuffix(_TIME_64)
    return any(fnmatchcase(name, pattern) for pattern in patterns)


def _closure(scratch: Path) -> list[str]:
    """Return arguments with which apt downloads the packages and all dependencies, as for a system without packages."""
    nothing = scratch / "status"
    nothing.touch()
    options = [f"-oDir::State::status={nothing}", f"-oDir::Cache={scratch}", "-oDebug::NoLocking=1"]
    return [*options, "--yes", "--no-install-recommends", "--download-only", "install"]


async def _download(command: Sequence[str], packages: Sequence[str], archives: Path, task: Task, log: IO[str]) -> None:
    def count(line: str) -> None:
        task.done += line.startswith("Get:")

    async def download(options: Sequence[str]) -> None:
        task.now("downloading packages")
        names = await asyncio.to_thread(offered, packages, options)
        if missing := [package for package in packages if package not in names]:
            raise MissingPackageError(
                f"apt's sources have no package {', '.join(missing)}. Check that `apt-get update` reaches them, and on "
                f"Ubuntu that they include `universe`; Debian 12 and 13 have all packages. The whole log: {log.name}"
            )
        await run(["apt-get", *options, *command, *names.values()], log, cwd=archives, each=count)

    try:
        await download([])
    except ToolchainError:
        # The machine's package lists are missing or outdated. Use separate lists, and leave the machine's as they are.
        own = [f"-oDir::State::Lists={archives.with_name('lists')}", f"-oDir::Cache={archives.parent}"]
        task.now("fetching package lists")
        await run(["apt-get", *own, "update"], log, cwd=archives)
        await download(own)
