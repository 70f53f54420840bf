"""The config entries in a namespace's ConfigMaps, and the Event that reports on each ConfigMap. Pure."""

import json
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple, NoReturn

from ..client import Json
from ..events import warning
from ..text import letters
from .checks import Team, first_problem, flattened, value_of, with_enforced_jwt

# Servers, the mesh sync and Envoys read these entries too.
_MOST_CHARACTERS = 100_000

# The sync writes the first three itself. Consul adds the others to an entry that it prints.
_REPLACED_KEYS = ("kind", "name", "meta", "createindex", "modifyindex", "hash")


class Item(NamedTuple):
    """An entry, with Kind, Name and Meta in this spelling, and the ConfigMap and the key that have it."""

    config_map: str
    key: str
    entry: Json


class Mistake(NamedTuple):
    """Why a key of a ConfigMap, or one of its entries, cannot be used."""

    config_map: str
    key: str
    problem: str


def read_config_maps(config_maps: Iterable[Json], team: Team) -> tuple[list[Item], list[Mistake]]:
    """Return the entries that a team may have, each once, and what is wrong with the rest."""
    items, mistakes = defaultdict[tuple[str, str], list[Item]](list), list[Mistake]()
    for config_map in config_maps:
        name = config_map["metadata"]["name"]
        for key, text in config_map.get("data", {}).items():
            found = [*_read_text(text, team)]
            mistakes += (Mistake(name, key, each) for each in dict.fromkeys(e for e in found if isinstance(e, str)))
            for entry in (each for each in found if isinstance(each, dict)):
                items[entry["Kind"], entry["Name"]].append(Item(name, key, entry))
        mistakes += (Mistake(name, key, "it is not text: save it as UTF-8") for key in config_map.get("binaryData", ()))
    for (kind, service), same in items.items():
        if len(same) > 1:
            problem = f"{kind}/{service} is in {' and '.join(f'{e.config_map}/{e.key}' for e in same[:5])}: keep one"
            mistakes += dict.fromkeys(Mistake(each.config_map, each.key, problem) for each in same)
    return [same[0] for _, same in sorted(items.items()) if len(same) == 1], mistakes


def _read_text(text: str, team: Team) -> Iterator[Json | str]:
    """Yield the entries of a key, and their problems. No problem repeats the text, which may have a secret."""
    if len(text) > _MOST_CHARACTERS:
        yield f"it has {len(text)} characters; allowed: at most {_MOST_CHARACTERS}"
        return
    try:
        parsed = json.loads(text.removeprefix("\ufeff"), parse_constant=_refuse_constant)
    except (ValueError, RecursionError) as error:
        place = f" at line {error.lineno}, column {error.colno}" if isinstance(error, json.JSONDecodeError) else ""
        yield f"it is not JSON{place}: write JSON without comments, not YAML or HCL"
        return
    for value in flattened(parsed):
        yield first_problem(value, team) or with_enforced_jwt(_normalized(value))


def _refuse_constant(name: str) -> NoReturn:
    raise ValueError(name)


def _normalized(entry: Json) -> Json:
    rest = {key: value for key, value in entry.items() if letters(key) not in _REPLACED_KEYS}
    meta = dict[str, str](value_of(entry, "meta") or ())
    return rest | {"Kind": value_of(entry, "kind"), "Name": value_of(entry, "name"), "Meta": meta}


def event_name(metadata: Json) -> str:
    """Return the name of the one Event of a ConfigMap."""
    return f"consul-rules.{metadata['uid']}"


def event_of(metadata: Json, entries: int, problems: Sequence[str], ignored: Sequence[str]) -> Json:
    """Return the Event of a ConfigMap that has so many entries. `ignored` is about their options without an effect."""
    lines = [*problems, *ignored]
    applied = {"type": "Normal", "reason": "Applied", "message": f"Entries in effect: {entries}"}
    subject = {key: metadata[key] for key in ("name", "namespace", "uid", "resourceVersion")}
    return {
        **(warning("Refused" if problems else "NoEffect", lines) if lines else applied),
        "metadata": {"name": event_name(metadata)},
        "involvedObject": {"apiVersion": "v1", "kind": "ConfigMap", **subject},
        "source": {"component": "consul-rules-sync"},
    }
