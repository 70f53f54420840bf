"""What the rules, the hooks and `consul-cluster status` find."""

from collections.abc import Iterable, Iterator
from typing import NamedTuple

from consul_cluster.settings import Problem


class Finding(NamedTuple):
    """A cause with its way out. If it is `certain`, it refuses the update. Otherwise it is a warning."""

    text: str
    certain: bool = True
    missing: str = ""
    """The name of the object that is gone, if that is the cause."""
    server: str = ""
    """The server that it affects, unless it affects all."""
    setting: str = ""
    """The key of the setting that cannot be used, if that is the cause."""


class RefusedError(Exception):
    """A hook refuses a change that would break the running cluster. The message has the reason and the safe way."""


def errors(causes: Iterable[Problem | str]) -> Iterator[Finding]:
    """Yield a certain finding for each cause."""
    for cause in causes:
        yield Finding(str(cause), setting=cause.key if isinstance(cause, Problem) else "")


def warnings(texts: Iterable[str]) -> Iterator[Finding]:
    """Yield a warning for each text."""
    return (Finding(text, certain=False) for text in texts)


def raise_all(refused: Iterable[str]) -> None:
    """Raise RefusedError if there are messages."""
    if found := list(refused):
        raise RefusedError("\n".join(found))
