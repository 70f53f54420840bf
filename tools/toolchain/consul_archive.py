"""Consul's container image under its official name, built from the toolchain's programs.

Like the official image it has `consul`, `curl`, `getent`, `jq`, `iptables`, a shell, the user `consul` (100:1000), and
the folders for data and configuration. Its entry point is `consul`, not the official shell script, which only changes
the user in addition.
"""

from __future__ import annotations

from pathlib import Path

from tools.toolchain import image_writer, shared_libraries
from tools.toolchain.build_progress import Task
from tools.toolchain.part_kinds import ConsulImagePart
from tools.toolchain.parts import named

ARCHIVE = "consul.tar"
UID, GID = 100, 1000

_PLACES = ("usr/bin", "bin", "usr/sbin")
_CERTIFICATES = Path("/etc/ssl/certs/ca-certificates.crt")
_PASSWD = f"root:x:0:0:root:/root:/bin/sh\nconsul:x:{UID}:{GID}:consul:/home/consul:/sbin/nologin\n"
_GROUP = f"root:x:0:\nconsul:x:{GID}:\n"


def make(part: ConsulImagePart, to: Path, task: Task) -> None:
    """Write the archive of the image of a version into `to`."""
    task.now("packing")
    program = part.needs[0]
    consul = image_writer.file("/bin/consul", named(program).folder / "bin" / program)
    write(to / ARCHIVE, part.version, consul)


def write(archive: Path, version: str, *programs: image_writer.Node) -> None:
    """Write an archive of Consul's image with a version as its tag; `programs` are Consul's."""
    debian = named("debian").folder
    nodes = [
        *image_writer.busybox(debian / "bin" / "busybox"),
        *programs,
        *(image_writer.file(path, source) for path, source in _debian_files().items()),
        # The C library resolves names as Go does: /etc/hosts first, then DNS.
        image_writer.file("/etc/nsswitch.conf", b"hosts: files dns\n", mode=0o644),
        image_writer.file("/etc/passwd", _PASSWD.encode(), mode=0o644),
        image_writer.file("/etc/group", _GROUP.encode(), mode=0o644),
        image_writer.directory("/tmp", mode=0o1777),  # noqa: S108 - the image's own
        image_writer.directory("/root", mode=0o700),
        image_writer.directory("/home/consul", uid=UID, gid=GID),
        image_writer.directory("/consul", uid=UID, gid=GID),
        image_writer.directory("/consul/data", uid=UID, gid=GID),
        image_writer.directory("/consul/config", uid=UID, gid=GID),
    ]
    if _CERTIFICATES.exists():
        nodes.append(image_writer.file(str(_CERTIFICATES), _CERTIFICATES, mode=0o644))
    image_writer.write_archive(
        archive,
        f"hashicorp/consul:{version}",
        nodes,
        entrypoint=["/bin/consul"],
        cmd=["agent", "-dev", "-client", "0.0.0.0"],  # noqa: S104 - as in the official image
        env={"PATH": "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "VERSION": version},
    )


def command(name: str) -> list[str]:
    """Return the command that runs the image's curl, getent or jq on this machine."""
    return [*shared_libraries.loader(*_roots()), str(_program(name))]


def _roots() -> list[Path]:
    return [(named(part).folder / "root").resolve() for part in ("curl", "jq")]


def _program(name: str) -> Path:
    return next(file for root in _roots() for place in _PLACES if (file := root / place / name).exists())


def _debian_files() -> dict[str, Path]:
    """Return the programs, their libraries and the extensions of iptables, by their paths in the image."""
    programs = {name: _program(name) for name in ("curl", "getent", "jq")}
    programs |= dict.fromkeys(("iptables", "ip6tables"), _program("xtables-nft-multi"))
    root = _roots()[0]
    files = {f"/{file.relative_to(root)}": file.resolve() for file in sorted(root.glob("usr/lib/*/xtables/*.so"))}
    for name, program in programs.items():
        files |= {f"/usr/bin/{name}": program, **shared_libraries.of(program, *_roots())}
    return files
