"""Envoy's container image under its official name. It has only the program and its libraries."""

from __future__ import annotations

from pathlib import Path

from tools.toolchain import image_writer, shared_libraries
from tools.toolchain.build_progress import Task
from tools.toolchain.part_kinds import EnvoyImagePart
from tools.toolchain.parts import named

ARCHIVE = "envoy.tar"

PROGRAM = "envoy/_bin/envoy"
"""Where the part `envoy` has the program."""


def make(part: EnvoyImagePart, to: Path, task: Task) -> None:
    """Write the archive of the image into `to`."""
    task.now("packing")
    program = named("envoy").folder / PROGRAM
    files = {"/usr/local/bin/envoy": program, **shared_libraries.of(program, named("curl").folder / "root")}
    nodes = [image_writer.file(path, source) for path, source in files.items()]
    image_writer.write_archive(to / ARCHIVE, part.image, nodes, entrypoint=["envoy"], env={"PATH": "/usr/local/bin"})
