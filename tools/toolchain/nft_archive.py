"""A copy of Consul's container image that has `nft` instead of `iptables`, like the official image of Consul 2.1."""

from __future__ import annotations

import json
import tarfile
from collections.abc import Iterator
from pathlib import Path
from typing import IO

from tools.toolchain import consul_archive, image_writer, shared_libraries
from tools.toolchain.build_progress import Task
from tools.toolchain.errors import ToolchainError
from tools.toolchain.part_kinds import NftImagePart
from tools.toolchain.parts import named

_LEFT_OUT = ("usr/bin/iptables", "usr/bin/ip6tables")


def make(part: NftImagePart, to: Path, task: Task) -> None:
    """Write the archive of the image into `to`."""
    task.now("packing")
    files = {"/usr/sbin/nft": _program(), **shared_libraries.of(_program(), *_roots())}
    added = [image_writer.file(path, source) for path, source in files.items()]
    with tarfile.open(named("consul-image").folder / consul_archive.ARCHIVE) as original:
        (manifest,) = json.load(_content(original, "manifest.json"))
        config = json.load(_content(original, manifest["Config"]))["config"]
        kept = [node for node in _nodes(_content(original, manifest["Layers"][0])) if node.path not in _LEFT_OUT]
    image_writer.write_archive(
        to / consul_archive.ARCHIVE,
        part.image,
        [*added, *kept],
        entrypoint=config["Entrypoint"],
        cmd=config["Cmd"],
        env=dict(variable.split("=", 1) for variable in config["Env"]),
    )


def command() -> list[str]:
    """Return the command that runs the image's nft on this machine."""
    return [*shared_libraries.loader(*_roots()), str(_program())]


def _roots() -> list[Path]:
    return [(named(part).folder / "root").resolve() for part in ("curl", "nftables")]


def _program() -> Path:
    return _roots()[1] / "usr/sbin/nft"


def _nodes(layer: IO[bytes]) -> Iterator[image_writer.Node]:
    with tarfile.open(fileobj=layer) as archive:
        for entry in archive:
            content = _content(archive, entry).read() if entry.isfile() else b""
            yield image_writer.Node(entry.name, entry.type, content, entry.linkname, entry.mode, entry.uid, entry.gid)


def _content(archive: tarfile.TarFile, member: str | tarfile.TarInfo) -> IO[bytes]:
    if content := archive.extractfile(member):
        return content
    raise ToolchainError(f"{member} in Consul's image is not a file")
