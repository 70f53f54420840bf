"""Find the shared libraries of a program in an unpacked Debian root, by asking the root's own loader."""

from __future__ import annotations

import re
from pathlib import Path

from tools.commands import run
from tools.toolchain.errors import ToolchainError


def of(program: Path, *roots: Path) -> dict[str, Path]:
    """Return the libraries of `program`: files in `roots` by their paths in an image."""
    return listed(run([*loader(*roots), "--list", program], error=ToolchainError).stdout, *roots)


def loader(*roots: Path) -> list[str]:
    """Return the command that runs a program with the libraries in `roots`. The first root has the C library."""
    program = next(path for path in roots[0].rglob("ld-linux*.so.*") if not path.is_symlink())
    folders = ":".join(str(root / usr / program.parent.name) for root in roots for usr in ("lib", "usr/lib"))
    return [str(program), "--inhibit-cache", "--library-path", folders]


def listed(text: str, *roots: Path) -> dict[str, Path]:
    """Parse the output of a loader's `--list`. Raise ToolchainError if a library is in none of `roots`."""
    files: dict[str, Path] = {}
    for name, found in re.findall(r"^\s*(\S+) => (.+?)(?: \(0x[0-9a-f]+\))?$", text, re.MULTILINE):
        if not any(map(Path(found).is_relative_to, roots)):
            raise ToolchainError(f"{name} is not in {' or '.join(map(str, roots))}: {found}")
        # Programs name the loader by an absolute path. The loader finds the other libraries in /usr/lib.
        files[name if name.startswith("/") else f"/usr/lib/{name}"] = Path(found)
    return files
