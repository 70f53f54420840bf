"""Read YAML as Kubernetes does, and change it in place, so that its comments and its layout stay.

ruamel.yaml cannot replace this module: it formats the whole document again, and drops the comment of a removed key.
test_yaml_text.py has the cases.
"""

import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from itertools import islice
from typing import Any, cast

import yaml

from consul_cluster.operations.convert.trees import Tree, leaves, list_at, map_at

# A few nested aliases can stand for billions of values.
_MOST_VALUES = 200_000

# PyYAML's tokens and nodes have no types.
_YAML = cast("Any", yaml)

_Edit = tuple[int, int, str]


class _Loader(yaml.CSafeLoader):
    """Creates only what JSON has: a date stays a string. Go's parser is a port of this one, libyaml."""


class _Dumper(yaml.SafeDumper):
    """Indents lists, writes several lines as a block, and quotes what Go reads as a boolean or a number."""

    def increase_indent(self, flow: bool = False, indentless: bool = False) -> None:
        super().increase_indent(flow, False)


def _string(dumper: Any, text: str) -> Any:
    quoted = re.fullmatch(r"[yYnN]|true|false|[-+.\d][\d_.eEo+-]*|[-+]?0[xXoObB]\w+", text)
    return dumper.represent_scalar("tag:yaml.org,2002:str", text, "|" if "\n" in text else '"' if quoted else None)


def _number(loader: Any, node: Any) -> Any:
    """Return a number. For PyYAML, 22:22 is one in base 60; for Go, it is a string."""
    return node.value if ":" in node.value else _YAML.SafeLoader.yaml_constructors[node.tag](loader, node)


_Dumper.add_representer(str, _string)
for _tag in ("int", "float"):
    _Loader.add_constructor(f"tag:yaml.org,2002:{_tag}", _number)
for _tag in ("timestamp", "value", "binary", "set", "omap", "pairs"):
    _Loader.add_constructor(f"tag:yaml.org,2002:{_tag}", _YAML.SafeLoader.construct_yaml_str)


def load(text: str) -> Any:
    """Return the value of one document, without shared parts. Raises YAMLError, whose message may have a secret."""
    try:
        value = yaml.load(text, _Loader)  # noqa: S506 - it is a SafeLoader
        if any(islice(leaves(value, in_lists=True), _MOST_VALUES, None)):
            raise yaml.YAMLError
        return _copied(value)
    except (ValueError, LookupError, RecursionError):
        raise yaml.YAMLError from None


def _copied(value: Any) -> Any:
    if map_at(value) or value == {}:
        return {str(key): _copied(each) for key, each in map_at(value).items()}
    return [*map(_copied, list_at(value))] or value


def dump(value: Tree, above: Sequence[str] = ()) -> str:
    """Return a map as YAML, below comments."""
    text = yaml.dump(_copied(value), Dumper=_Dumper, sort_keys=False, allow_unicode=True, width=10_000)
    return "".join(f"{comment}\n" for comment in above) + text.removesuffix("...\n" if text.endswith("\n...\n") else "")


def comments(text: str) -> dict[int, str]:
    """Return the comments by the index of their line. A # in a string is none."""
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
        line = yaml.dump(new, Dumper=_Dumper, sort_keys=False, default_flow_style=True, width=10_000)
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
