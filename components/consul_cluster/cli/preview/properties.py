"""The differences between a resource's properties: each by its path, in full, and without secrets."""

import json
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from difflib import SequenceMatcher
from itertools import zip_longest
from typing import Any, cast

from consul_cluster.basics.identity import COMPONENT_TYPE, REVISION_ANNOTATION
from consul_cluster.engine.output_values import UNKNOWN_TEXT
from consul_cluster.policy.plain_text import argument_gives_away, gives_away
from consul_cluster.policy.values import Secret, joined, mapping, sequence
from consul_cluster.state.record import SERVER_SETTINGS

SECRET = "[secret]"  # noqa: S105 - as Pulumi prints it
_MISSING = object()

# In the engine's events, a Pulumi secret is a map with this entry, and without its value.
_SECRET_SIGNATURE = ("4dabf18193072939515e22adb298388d", "1b47061264138c4ac30d75fd1eb44270")

# Fields that may contain credentials in a form that the policies do not recognize.
_SECRET_FIELDS = ("kubeconfig", "kubectl.kubernetes.io/last-applied-configuration")

# Where the component keeps hashes of other values. Some include generated names, and some may include a weak password.
_HASH_FIELDS = (REVISION_ANNOTATION, "REVISION", "change", SERVER_SETTINGS)

# A longer list or map is shown on several lines.
_LINE_CHARACTERS = 100


@dataclass(frozen=True)
class Difference:
    """A property that changes: removed and added lines, and whether the change replaces the resource."""

    path: str
    removed: Sequence[str]
    added: Sequence[str]
    replaces: bool = False


class _Hash(Secret):
    """The mark of a hash that the component derives from other values."""


def differences(step: Mapping[str, Any]) -> Sequence[Difference]:
    """Return the properties that a step changes."""
    inputs = _state(step, "new", "inputs")
    before = {properties: _state(step, "old", properties) for properties in ("inputs", "outputs")}
    found: list[Difference] = []
    detailed: Mapping[str, Mapping[str, Any]] = step.get("detailedDiff") or {
        key: {"inputDiff": True}
        for key in (*before["inputs"], *inputs)
        if key in (step.get("diffs") or ())
        or _exact(before["inputs"].get(key, _MISSING)) != _exact(inputs.get(key, _MISSING))
    }
    for path, how in sorted(detailed.items()):
        old, new = _at(before["inputs" if how.get("inputDiff") else "outputs"], path), _at(inputs, path)
        replaces = str(how.get("diffKind", "")).endswith("-replace") or path in (step.get("keys") or ())
        # Pulumi's secrets look equal here, although the engine says that the property changes.
        inner = list(_compared(printable(path), old, new)) or [(printable(path), _lines(old), _lines(new))]
        found += [Difference(*difference, replaces) for difference in inner]
    return found


def unmasked_inputs(step: Mapping[str, Any]) -> str:
    """Return a step's new inputs with the secrets that are in plain text. Never show the result."""
    return json.dumps(
        _state(step, "new", "inputs"), sort_keys=True, default=lambda mark: isinstance(mark, _Hash) or mark.value
    )


def printable(text: str) -> str:
    """Return the text, or a JSON string if it has a line break or an invisible character."""
    return text if text.isprintable() else json.dumps(text)


def _exact(value: object) -> str:
    """Return a string for comparisons. For Python's `==`, true is 1."""
    return "" if value is _MISSING else json.dumps(value, sort_keys=True, default=lambda mark: [SECRET, mark.value])


def _compared(path: str, old: object, new: object) -> Iterator[tuple[str, Sequence[str], Sequence[str]]]:
    """Yield the path, the removed lines and the added lines of each difference."""
    if _exact(old) == _exact(new):
        return
    match old, new:
        case dict(), dict():
            before, after = mapping(old), mapping(new)
            for key in {**before, **after}:
                inner = joined(path, json.dumps(key)[1:-1])
                yield from _compared(inner, before.get(key, _MISSING), after.get(key, _MISSING))
        case list(), list():
            before, after = sequence(old), sequence(new)
            for was, now in _changed_items([*map(_exact, before)], [*map(_exact, after)]):
                items = _MISSING if was is None else before[was], _MISSING if now is None else after[now]
                yield from _compared(f"{path}[{was if now is None else now}]", *items)
        case str(), str() if "\n" in old + new and not {old, new} & {UNKNOWN_TEXT, SECRET}:
            # The quotes of `repr` show spaces at the ends of a line, and it leaves the quotes of JSON as they are.
            before, after = ([*map(repr, text.split("\n"))] for text in (old, new))
            for was, now in _changed_items(before, after):
                lines = [] if was is None else [before[was]], [] if now is None else [after[now]]
                yield f"{path}, line {((was or 0) if now is None else now) + 1}", *lines
        case _:
            yield path, _lines(old), _lines(new)


def _changed_items(old: Sequence[str], new: Sequence[str]) -> Iterator[tuple[int | None, int | None]]:
    """Yield the old and the new index of each item that differs. An inserted item does not change the next ones."""
    for tag, old_start, old_end, new_start, new_end in SequenceMatcher(None, old, new).get_opcodes():
        if tag != "equal":
            pairs = zip_longest(range(old_start, old_end), range(new_start, new_end))
            # SequenceMatcher does not match lines that are frequent.
            yield from ((was, now) for was, now in pairs if was is None or now is None or old[was] != new[now])


def _lines(value: object) -> Sequence[str]:
    """Return a value as lines of JSON, without its secrets."""
    if value is _MISSING:
        return []
    line = json.dumps(value, ensure_ascii=False, default=_masked)
    text = json.dumps(
        value,
        ensure_ascii=not line.isprintable(),
        default=_masked,
        sort_keys=True,
        indent=2 if len(line) > _LINE_CHARACTERS else None,
    )
    return text.replace(f'"{UNKNOWN_TEXT}"', "(known after the update)").split("\n")


def _masked(mark: Secret) -> str:
    return "[hash]" if isinstance(mark, _Hash) else SECRET


def _at(properties: Any, path: str) -> object:
    """Return the value at a path in the engine's format: `spec.containers[0].image`, `data["server.json"]`."""
    value = properties
    for name, quoted, index in re.findall(r'([^.\[\]]+)|\["((?:\\"|[^"])*)"\]|\[(\d+)\]', path):
        if isinstance(value, Mapping):
            value = cast("Mapping[str, Any]", value).get(name or quoted.replace('\\"', '"'), _MISSING)
        elif isinstance(value, list) and index and int(index) < len(cast("list[Any]", value)):
            value = cast("list[Any]", value)[int(index)]
        else:
            return cast("object", value) if isinstance(value, Secret) or value in (SECRET, UNKNOWN_TEXT) else _MISSING
    return cast("object", value)


def _state(step: Mapping[str, Any], side: str, properties: str) -> Mapping[str, Any]:
    """Return a resource's properties, with secrets marked: a neighboring field may show that a value is a secret."""
    fields = {key: value for key, value in mapping(mapping(step.get(side)).get(properties)).items() if key[:2] != "__"}
    # The component's own inputs are the user's settings.
    in_component = f"{COMPONENT_TYPE}$" in step["urn"] and step["type"] != COMPONENT_TYPE
    marked = _marked("", fields, _HASH_FIELDS if in_component else ())
    if str(step["type"]).endswith((":Secret", ":SecretPatch")):
        marked |= {key: _all_marked(Secret, marked[key]) for key in ("data", "stringData") if key in marked}
    return marked


def _marked(name: str, value: Any, hashes: Sequence[str]) -> Any:
    """Return a value in which the fields `hashes`, and everything that the policies take for a secret, are marked."""
    if _SECRET_SIGNATURE in mapping(value).items():
        return SECRET
    if name in hashes and (name == SERVER_SETTINGS or re.fullmatch("[0-9a-f]{16,32}", str(value))):
        return _all_marked(_Hash, value)
    if isinstance(value, Mapping):
        fields = cast("Mapping[str, Any]", value)
        # In an environment variable, the name tells whether `value` is a secret.
        return {
            key: _marked(str(fields.get("name", key)) if key == "value" else key, item, hashes)
            for key, item in fields.items()
            if key != "__defaults"
        }
    if isinstance(value, list):
        items = cast("list[Any]", value)
        return [
            _all_marked(Secret, item) if argument_gives_away(before, item) else _marked(name, item, hashes)
            for before, item in zip(["", *items], items, strict=False)
        ]
    return _all_marked(Secret, value) if name in _SECRET_FIELDS or gives_away(name, value) else value


def _all_marked(mark: type[Secret], value: Any) -> Any:
    """Return a value, or each value of a map, with a mark. Unknown values and marked secrets stay."""
    if isinstance(value, Mapping):
        return {key: _all_marked(mark, item) for key, item in mapping(value).items()}
    return value if isinstance(value, Secret) or value in (UNKNOWN_TEXT, SECRET) else mark(value)
