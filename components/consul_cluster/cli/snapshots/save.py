"""Save a snapshot of a cluster in a file."""

import hashlib
import os
from collections.abc import Generator
from contextlib import contextmanager
from datetime import UTC, datetime
from pathlib import Path
from typing import IO

from consul_cluster.cli.server import Server
from consul_cluster.cli.terminal import OperationError

_SAVED = "/tmp/saved.snap"  # noqa: S108 - a volume that only this pod mounts


def file_name(stack: str, kind: str) -> str:
    """Return a name for a new file, such as `prod-before-20261220T051200Z.snap`."""
    return f"{stack.rpartition('/')[2]}-{kind}-{datetime.now(UTC):%Y%m%dT%H%M%SZ}.snap"


def save(server: Server, file: Path) -> None:
    """Save all data of a cluster in a new file, which appears only when it is complete.

    Raises OperationError if the file already exists, cannot be written, or differs from the snapshot in the pod.
    """
    with new_file(file) as partial:
        # Another server asks the leader for the snapshot, and the leader may end the connection before all has arrived:
        # https://github.com/hashicorp/consul/issues/6893. This was so for 3 of 100 snapshots.
        server = server.leader()
        server.run(f"rm -f {_SAVED}; consul snapshot save {_SAVED}")
        receive(server, _SAVED, partial)
        server.run(f"rm {_SAVED}")


@contextmanager
def new_file(file: Path) -> Generator[Path]:
    """Yield the path of a file to write, which gets the name `file` when the block has succeeded.

    Raises OperationError if `file` exists already or cannot be written.
    """
    partial = file.with_name(f"{file.name}.partial")
    try:
        if file.exists() or file.is_symlink():
            raise OperationError(f"{file} exists already: name a file that does not exist")
        if not file.parent.is_dir():
            raise OperationError(f"{file.parent} is not a directory: create it, or name a file in another directory")
        with open(partial, "wb", opener=_readable_by_owner):
            pass
        try:
            yield partial
            partial.rename(file)
        finally:
            partial.unlink(missing_ok=True)
    except OSError as error:
        raise OperationError(f"Cannot write {file}: {error.strerror}") from None


@contextmanager
def open_file(file: Path) -> Generator[IO[bytes]]:
    """Yield a snapshot, open to read. Raises OperationError if it cannot be read."""
    try:
        stream = file.open("rb")
    except OSError as error:
        raise OperationError(f"Cannot read {file}: {error.strerror}") from None
    with stream:
        yield stream


def receive(server: Server, source: str, file: Path) -> None:
    """Copy the file `source` of a pod to an existing file. Raises OperationError if the two then differ."""
    with file.open("wb") as stream:
        server.run(f"cat {source}", stdout=stream)
    sent = server.run(f"sha256sum < {source}").split()[0]
    with file.open("rb") as stream:
        received = hashlib.file_digest(stream, "sha256").hexdigest()
    if received != sent:
        raise OperationError("The snapshot was not received as it was sent, and is not kept: run the command again")


def _readable_by_owner(path: str, flags: int) -> int:
    return os.open(path, flags, mode=0o600)
