"""Choose the Go compiler, and the flags and environment of every build."""

from __future__ import annotations

import os
import platform
import re
import shutil
from functools import cache
from pathlib import Path

from tools.commands import run
from tools.toolchain import cache as store
from tools.toolchain.errors import ToolchainError

REQUIRED = (1, 26, 7)
"""The minimum version: the newest that the go.mod of a part requires."""

PINNED = "go1.27.3"
"""The version that is downloaded if the machine has no suitable one."""

_DOWNLOADER = (1, 21)
"""The first version that can download another one."""

_WITHOUT_DOWNLOADER = ("bookworm", "jammy")
"""Debian 12 and Ubuntu 22.04, whose package golang-go is older than that."""

_ISOLATED = {"GOTOOLCHAIN": "local", "GOWORK": "off"}
"""With these variables, `go` switches to no other version, and ignores the user's workspace."""

FLAGS = ("-trimpath", "-buildvcs=false", "-gcflags=all=-dwarf=false -l", "-gcflags=std=-dwarf=false")
"""Flags for a short build: no debug information, which the linker drops, no inlining outside the standard library."""

LINKER_FLAGS = ("-s", "-w")

CORES = len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1
MEMORY_BYTES = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")

_MEMORY_BYTES_A_BUILD = 5 * 2**30
"""With two cores a build needs 2.2 GiB. With more, more of its compilers run at the same time."""


def at_once(cores: int, free_memory: int) -> int:
    """Return how many builds run at once: at least two, because parts of a build, such as linking, use one core."""
    return max(2, min(cores // 2 + 1, free_memory // _MEMORY_BYTES_A_BUILD))


def _free_memory() -> int:
    """Return the bytes of memory that are free or can be freed, at most a container's limit; without Linux, all."""
    file = Path("/proc/meminfo")
    found = re.search(r"MemAvailable: +(\d+) kB", file.read_text()) if file.exists() else None
    files = (Path("/sys/fs/cgroup", name) for name in ("memory.max", "memory/memory.limit_in_bytes"))
    limits = [int(text) for each in files if each.exists() and (text := each.read_text().strip()).isdigit()]
    return min([int(found[1]) * 1024 if found else MEMORY_BYTES, *limits])


AT_ONCE = at_once(CORES, _free_memory())

TARGET = {"CGO_ENABLED": "0"}
"""Static programs also run in images without a C library."""


@cache
def _on_path() -> str | None:
    """Return the version of the `go` on the PATH, or None if there is none."""
    if shutil.which("go") is None:
        return None
    # Run in /, because the go.mod of a module could select another Go.
    return run(["go", "env", "GOVERSION"], env=os.environ | _ISOLATED, cwd=Path("/"), check=False).stdout.strip()


def _has(least: tuple[int, ...]) -> bool:
    found = re.match(r"go(\d+)\.(\d+)(?:\.(\d+))?", _on_path() or "")
    return found is not None and tuple(int(number or 0) for number in found.groups()) >= least


def _can_download() -> bool:
    if _on_path() is not None or shutil.which("apt-get") is None:
        return _has(_DOWNLOADER)
    return platform.freedesktop_os_release().get("VERSION_CODENAME") not in _WITHOUT_DOWNLOADER


def users_version() -> str | None:
    """Return the version of the `go` on the PATH, or None if it is missing or too old."""
    return _on_path() if _has(REQUIRED) else None


def version() -> str:
    """Return the version that builds the parts. Raise ToolchainError with what to install if there can be none."""
    if own := users_version():
        return own
    if pinned_folder().exists() or _can_download():
        return PINNED
    found = "`go` was not found on the PATH" if _on_path() is None else f"`go env GOVERSION` says {_on_path()!r}"
    raise ToolchainError(
        f"{found}. Install Go {'.'.join(map(str, _DOWNLOADER))} or later (https://go.dev/doc/install) "
        "and put its `go` on your PATH; it downloads the version that the build needs."
    )


def pinned_folder() -> Path:
    """Return the folder of the downloaded Go, which may not exist yet."""
    return store.folder("go-compiler", f"{PINNED}.{platform.machine()}")


def caches() -> Path:
    """Return the folder of Go's caches. They are separate from the user's, and deleted after a build."""
    return store.root() / "go"


def modules(family: str) -> Path:
    """Return the folder of the modules that a family of parts needs, which is deleted when the family is built."""
    return caches() / "modules" / family


def environment(family: str = "") -> dict[str, str]:
    """Return the environment of every `go` command: the chosen Go, read-only go.mod and go.sum, separate caches."""
    root = pinned_folder() / "root"
    pinned = {"GOROOT": str(root), "PATH": os.pathsep.join((str(root / "bin"), *os.get_exec_path()))}
    return (
        os.environ
        | ({} if users_version() else pinned)
        | TARGET
        | _ISOLATED
        | {
            "GOFLAGS": "-mod=readonly -modcacherw",
            "GOCACHE": str(caches() / "build"),
            "GOMODCACHE": str(modules(family)),
            # Most compilers end before their garbage takes this memory, so they need not collect it. Each of the two
            # longest builds runs as many as there are cores.
            "GOGC": "off",
            "GOMEMLIMIT": str(min(2 * 2**30, MEMORY_BYTES // (2 * CORES))),
        }
    )
