"""Python's container image under its official name, from the distribution's Python and busybox.

Like the official image, it has no .pyc files, so a program compiles those that it imports at each start.
"""

from __future__ import annotations

from pathlib import Path

from tools.toolchain import image_writer, shared_libraries
from tools.toolchain.build_progress import Task
from tools.toolchain.part_kinds import PythonImagePart
from tools.toolchain.parts import named

ARCHIVE = "python.tar"

# The other extension modules, such as those for SQLite and terminals, would only make the image larger.
_EXTENSIONS = ("_asyncio", "_contextvars", "_hashlib", "_json", "_queue", "_ssl", "_typing")


def make(part: PythonImagePart, to: Path, task: Task) -> None:
    """Write the archive of the image into `to`."""
    task.now("packing")
    root, program = _root(), _program()
    library = root / "usr/lib" / program.name
    extensions = [file for file in library.glob("lib-dynload/*.so") if file.name.partition(".")[0] in _EXTENSIONS]
    modules = [file for file in library.rglob("*.py") if not file.is_symlink()]
    files = {f"/{file.relative_to(root)}": file for file in (*modules, *extensions)} | {"/usr/bin/python3": program}
    for each in (program, *extensions):
        files |= shared_libraries.of(each, root)
    nodes = [
        *image_writer.busybox(named("debian").folder / "bin" / "busybox"),
        *(image_writer.file(path, source) for path, source in files.items()),
    ]
    image_writer.write_archive(to / ARCHIVE, part.image, nodes, cmd=["python3"], env={"PATH": "/usr/bin:/bin"})


def command() -> list[str]:
    """Return the command that runs the image's Python on this machine."""
    return ["env", f"PYTHONHOME={_root() / 'usr'}", *shared_libraries.loader(_root()), str(_program())]


def _root() -> Path:
    return (named("debian-python").folder / "root").resolve()


def _program() -> Path:
    return (_root() / "usr/bin/python3").resolve()
