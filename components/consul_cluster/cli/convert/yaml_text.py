"""Read YAML as Kubernetes does, and change it in place, so that its comments and its layout stay.

ruamel.yaml cannot replace this module: it formats the whole document again, and drops the comment of a removed key.
test_yaml_text.py has the cases.
"""

import json
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from math import isinf
from typing import Any, cast

import yaml

from consul_cluster.cli.convert.trees import Tree, leaves, list_at, map_at, text_at

MOST_BYTES = 16 << 20
"""The size of all input."""

# The deepest CustomResourceDefinitions have about 40 levels. Python's stack ends at about 300.
_MOST_LEVELS = 100

# A few nested aliases can stand for billions of values.
_MOST_GROWTH = 100

# PyYAML's tokens and nodes have no types.
_YAML = cast("Any", yaml)

_Edit = tuple[int, int, str]


class SizeError(yaml.YAMLError):
    """A document is beyond a limit. The message names the limit, and quotes nothing."""


class _Loader(yaml.CSafeLoader):
    """Creates only what JSON has: a date stays a string. Go's parser is a port of this one, libyaml."""


class _Dumper(yaml.SafeDumper):
    """Indents lists, writes several lines as a block, and quotes what Go reads as a boolean or a number."""

    def increase_indent(self, flow: bool = False, indentless: bool = False) -> None:
        super().increase_indent(flow, False)


class _FastDumper(yaml.CSafeDumper):
    """Writes the same values several times faster, but cannot indent lists. Neither does kubectl."""


def _string(dumper: Any, text: str) -> Any:
    quoted = re.fullmatch(r"[yYnN]|true|false|[-+.\d][\d_.eEo+-]*|[-+]?0[xXoObB]\w+", text)
    return dumper.represent_scalar("tag:yaml.org,2002:str", text, "|" if "\n" in text else '"' if quoted else None)


def _number(loader: Any, node: Any) -> Any:
    """Return a number as Go reads it. For Go, 22:22 is not in base 60, and 1e999 is not infinite: both are strings."""
    if re.fullmatch(_PREFIXED, node.value):
        return int(node.value.replace("_", ""), 0)
    number = None if ":" in node.value else _YAML.SafeLoader.yaml_constructors[node.tag](loader, node)
    overflows = isinstance(number, float) and isinf(number) and "inf" not in node.value.lower()
    return node.value if number is None or overflows else number


# What Go reads as a boolean or a number, and PyYAML as a string: resolve.go in gopkg.in/yaml.v2.
_PREFIXED = r"[-+]?0([xX]_*[0-9a-fA-F][0-9a-fA-F_]*|[oO]_*[0-7][0-7_]*|[bB]_*[01][01_]*)"
_DECIMAL = r"[-+]?(\.[0-9]+|[0-9][0-9_]*(\.[0-9_]*)?)([eE][-+]?[0-9]+)?"
for _tag, _form, _first in (
    ("bool", "[yYnN]", "yYnN"),
    ("int", _PREFIXED, "-+0"),
    ("float", _DECIMAL, "-+.0123456789"),
):
    cast("Any", _Loader).add_implicit_resolver(f"tag:yaml.org,2002:{_tag}", re.compile(f"(?:{_form})$"), [*_first])
_Loader.bool_values = _Loader.bool_values | {"y": True, "n": False}
_Dumper.add_representer(str, _string)
_FastDumper.add_representer(str, _string)
for _tag in ("int", "float"):
    _Loader.add_constructor(f"tag:yaml.org,2002:{_tag}", _number)
for _tag in ("timestamp", "value", "binary", "set", "omap", "pairs"):
    _Loader.add_constructor(f"tag:yaml.org,2002:{_tag}", _YAML.SafeLoader.construct_yaml_str)


def load(text: str) -> Any:
    """Return the value of one document, without shared parts. Raises YAMLError, whose message may have a secret."""
    _check_size(text)
    try:
        return _copied(yaml.load(text, _Loader))  # noqa: S506 - it is a SafeLoader
    except (ValueError, LookupError):
        raise yaml.YAMLError from None


def parsed(value: Any) -> Any:
    """Return the map or the list in a string of YAML, or else the value. The charts take both forms."""
    if isinstance(value, str):
        with suppress(yaml.YAMLError):
            return load(value)
    return value


def load_json(text: str) -> Tree:
    """Return the map in a text if it is JSON within the limits, which is much faster; or else an empty one."""
    with suppress(ValueError, RecursionError):
        value = map_at(json.loads(text))
        # JSON can escape half of a character, which cannot be printed.
        json.dumps(value, ensure_ascii=False).encode()
        if all(len(keys) < _MOST_LEVELS for keys, _ in leaves(value, in_lists=True)):
            return value
    return {}


def _check_size(text: str) -> None:
    """Raise SizeError if a document is too deep or too large with its aliases expanded. This builds no value."""
    most_characters, characters = min(_MOST_GROWTH * len(text), 2 * MOST_BYTES), 0
    # The characters and the levels of each anchor.
    anchors: dict[str | None, tuple[int, int]] = {}
    # For each open map or list: its anchor, the characters in front of it, and the levels below it.
    parents: list[list[Any]] = [[None, 0, 0]]
    for event in _YAML.parse(text, _Loader):
        levels = 0
        if isinstance(event, _YAML.ScalarEvent):
            anchors[event.anchor] = (len(event.value) + 1, 0)
            characters += len(event.value) + 1
        elif isinstance(event, _YAML.AliasEvent):
            added, levels = anchors.get(event.anchor, (0, 0))
            characters += added
        elif isinstance(event, _YAML.CollectionStartEvent):
            # An alias inside of its own anchor never ends.
            anchors[event.anchor] = (0, _MOST_LEVELS)
            parents.append([event.anchor, characters, 0])
            characters += 1
        elif isinstance(event, _YAML.CollectionEndEvent):
            anchor, start, below = parents.pop()
            levels = below + 1
            anchors[anchor] = (characters - start, levels)
        parents[-1][2] = max(parents[-1][2], levels)
        if len(parents) - 1 + levels > _MOST_LEVELS:
            raise SizeError(f"the document has more than {_MOST_LEVELS} levels: remove its deepest part")
        if characters > most_characters:
            limits = f"{_MOST_GROWTH} times as large, or larger than {2 * MOST_BYTES >> 20} MiB"
            raise SizeError(f"its aliases make the document more than {limits}: use fewer of them")


def _copied(value: Any) -> Any:
    if isinstance(value, dict):
        return {
            key if isinstance(key, str) else text_at(key): _copied(each) for key, each in cast("Any", value).items()
        }
    return [*map(_copied, cast("list[Any]", value))] if isinstance(value, list) else value


def dump(value: Tree, above: Sequence[str] = (), *, indents_lists: bool = True) -> str:
    """Return a map as YAML, below comments."""
    dumper = _Dumper if indents_lists else _FastDumper
    text = yaml.dump(_copied(value), Dumper=dumper, sort_keys=False, allow_unicode=True, width=10_000)
    return "".join(f"{comment}\n" for comment in above) + text.removesuffix("...\n" if text.endswith("\n...\n") else "")


def comments(text: str) -> dict[int, str]:
    """Return the comments by the index of their line. A # in a string is none."""
    if "#" not in text:
        return {}
    blanked = [*text]
    for token in _YAML.scan(text, _Loader):
        start, end = token.start_mark.index, token.end_mark.index
        # The first line of a block may have a comment.
        start += len(text[start:end].partition("\n")[0]) if getattr(token, "style", "") in ("|", ">") else 0
        blanked[start:end] = text[start:end].replace("#", " ")
    return {index: line[line.index("#") :] for index, line in enumerate("".join(blanked).split("\n")) if "#" in line}


def key_lines(text: str) -> Iterator[tuple[str, int]]:
    """Yield the path of each key, such as `server.replicas`, and the index of its line."""
    pending = [("", _YAML.compose(text, _Loader))]
    for path, node in pending:
        if node.id == "sequence":
            pending += [(f"{path}{index}.", item) for index, item in enumerate(node.value)]
        for key, value in node.value if node.id == "mapping" else ():
            yield f"{path}{key.value}", key.start_mark.line
            pending.append((f"{path}{key.value}.", value))


def rewritten(text: str, new: Tree) -> str:
    """Return a document with another value. If it cannot be edited, as with aliases, its comments move to its top."""
    if (old := load(text)) == new:
        return text
    with suppress(yaml.YAMLError, KeyError):
        result = text
        for start, end, replacement in sorted(_edits(text, _YAML.compose(text, _Loader), old, new), reverse=True):
            result = result[:start] + replacement + result[end:]
        if load(result) == new:
            kept = {each.strip() for each in comments(result).values()}
            return "".join(f"{each}\n" for each in comments(text).values() if each.strip() not in kept) + result
    return dump(new, [*comments(text).values()])


def _edits(text: str, node: Any, old: Any, new: Any) -> Iterator[_Edit]:
    """Yield the replacements that turn a map or a list with the value `old` into one with the value `new`."""
    if old == new:
        return
    if node.flow_style:
        line = yaml.dump(new, Dumper=_FastDumper, sort_keys=False, default_flow_style=True, width=10_000)
        yield node.start_mark.index, node.end_mark.index, line.strip()
    elif node.id == "sequence":
        for item in zip(node.value, old, new, strict=True):
            yield from _edits(text, *item)
    else:
        yield from _map_edits(text, node, old, new)


def _map_edits(text: str, node: Any, old: Tree, new: Tree) -> Iterator[_Edit]:
    first = node.value[0][0].start_mark
    newline = "\n" + " " * first.column

    def written(entries: Tree) -> str:
        return dump(entries).rstrip().replace("\n", newline)

    added = {key: value for key, value in new.items() if key not in old}
    for key, value in node.value:
        name, start, end = key.value, key.start_mark.index, _end(text, value)
        if name not in new and added:
            yield start, end, written(added)
            added = {}
        elif name not in new:
            whole_line = text.endswith(newline, 0, start) and text.startswith("\n", end)
            yield (start - len(newline), end, "") if whole_line else (start, end + text.startswith(" ", end), "")
        elif (map_at(old, name) and map_at(new, name)) or 0 < len(list_at(old, name)) == len(list_at(new, name)):
            yield from _edits(text, value, old[name], new[name])
        elif old[name] != new[name]:
            yield start, end, written({name: new[name]})
    if added:
        yield first.index, first.index, written(added) + newline


def _end(text: str, node: Any) -> int:
    """Return where a value ends. PyYAML's end of a block is behind the comments that follow it."""
    while node.id != "scalar" and not node.flow_style:
        node = node.value[-1][1] if node.id == "mapping" else node.value[-1]
    return len(text[: node.end_mark.index].rstrip())
