"""What becomes of a key: a part of the settings, or a note."""

from collections.abc import Iterable, Sequence
from textwrap import fill
from typing import Any, NamedTuple


class Note(NamedTuple):
    """Why a key is not carried over as it is, and what to do. `source` is a file, or an object in it."""

    source: str
    key: str
    text: str
    needs_action: bool = True


class Carried(NamedTuple):
    """The part of the settings that a key asks for. It is accepted or refused as a whole."""

    source: str
    key: str
    settings: dict[str, Any]
    comments: Sequence[str] = ()


class Manifest(NamedTuple):
    """An object to print. If it `needs` a part of the settings, it is left out with that part."""

    text: str
    needs: Carried | None = None


Outcome = Note | Carried | Manifest


def report(notes: Iterable[Note]) -> str:
    """Return each text once, with its files and keys. What needs action comes last, where a terminal shows it."""
    groups: dict[str, dict[str, list[str]]] = {}
    for note in sorted(dict.fromkeys(notes), key=lambda note: note.needs_action):
        heading = f"{'to do' if note.needs_action else 'note'}: {note.text}"
        groups.setdefault(heading, {}).setdefault(note.source, []).append(note.key)
    lines: list[str] = []
    for heading, sources in groups.items():
        places = (f"    {source}: {_listed(keys)}".removesuffix(": ") for source, keys in sources.items() if source)
        lines += [heading, *(fill(each, 120, subsequent_indent=" " * 8, break_on_hyphens=False) for each in places)]
    return "".join(f"{line}\n" for line in lines)


def _listed(keys: Iterable[str]) -> str:
    """Return the keys, with those of one map as `server.{a, b, c}` if they are more than two."""
    siblings: dict[str, list[str]] = {}
    for key in keys:
        parent = key[: key.rfind("/" if "/" in key else ".") + 1]
        siblings.setdefault(parent, []).append(key.removeprefix(parent))
    return ", ".join(
        f"{parent}{{{', '.join(names)}}}" if parent and len(names) > 2 else ", ".join(parent + name for name in names)
        for parent, names in siblings.items()
    )
