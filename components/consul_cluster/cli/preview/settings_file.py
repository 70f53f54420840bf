"""The settings file of a stack: mistakes that Pulumi does not locate, and keys that a new stack does not need.

Pulumi itself parses the settings. YAML libraries for Python differ: `no`, `010` and `1e3` have other values.
"""

import codecs
import re
from collections.abc import Iterator
from itertools import chain
from pathlib import Path
from typing import Any

import yaml
from yaml.reader import Reader

from consul_cluster.basics.identity import PROJECT
from consul_cluster.cli.terminal import OperationError

# The start of a line about the encryption of settings.
_ENCRYPTION = re.compile(r"^(\ufeff?)(?=(encryptionsalt|encryptedkey|secretsprovider):)", re.MULTILINE)

# Numbers that have another text in Pulumi, such as 8 for `010` and 1000 for `1e3`.
_REWRITTEN = re.compile(r"[-+]?(0[0-9]+|0[xob][0-9A-Fa-f_]+|[0-9.]+[eE][-+]?[0-9]+|[0-9]+_[0-9_]+)")


class SettingsFileError(OperationError):
    """The settings file has a mistake."""


def check(file: Path, project: str = PROJECT) -> None:
    """Raise SettingsFileError if a line is not readable, a setting is there twice, or YAML changes a number."""
    if mistakes := [f"{file.name}, line {line}: {mistake}" for line, mistake in _mistakes(file.read_bytes(), project)]:
        raise SettingsFileError("\n".join(mistakes))


def _mistakes(content: bytes, project: str) -> Iterator[tuple[int, str]]:
    """Yield each mistake with its line."""
    try:
        text = content.decode(_encoding(content))
    except UnicodeDecodeError as error:
        yield content.count(b"\n", 0, error.start) + 1, "not UTF-8; save the file as UTF-8"
        return
    if wrong := Reader.NON_PRINTABLE.search(text):
        character = f"control character U+{ord(wrong[0]):04X}"
        yield text.count("\n", 0, wrong.start()) + 1, f"{character}; remove it, or save the file as UTF-8"
        return
    lines: dict[str, int] = {}
    for section, key, value in _entries(text):
        line = key.start_mark.line + 1
        # Without a namespace, a key belongs to the project. If it is there in both forms, Pulumi uses either at random.
        name = str(key.value).removeprefix(f"{project}:")
        if section != "config":
            if str(key.value).startswith(f"{project}:"):
                yield line, f"{name} belongs below config:, with spaces before it"
            continue
        if name in lines:
            yield line, f"{name} is there twice, also in line {lines[name]}; remove one of them"
        lines[name] = line
        for scalar in _scalars(value):
            if not scalar.style and _REWRITTEN.fullmatch(scalar.value):
                changed = f"in {name}, YAML does not read {scalar.value} as it is written; put it in quotes"
                yield scalar.start_mark.line + 1, changed


def without_encryption(file: Path) -> bool:
    """Turn the keys about encryption into comments, and return True, unless a setting is encrypted."""
    content = file.read_bytes()
    encoding = _encoding(content)
    text = content.decode(encoding)
    if "secure:" in text:
        return False
    file.write_bytes(_ENCRYPTION.sub(r"\1#", text).encode(encoding))
    return True


def _encoding(content: bytes) -> str:
    """Return the encoding with which Pulumi reads a file."""
    return "utf-16" if content.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)) else "utf-8"


def _entries(text: str) -> Iterator[tuple[str, yaml.ScalarNode, yaml.Node]]:
    """Yield the keys and values of the file, and those in `config` with this name."""
    try:
        # The C loader has the syntax of Pulumi's parser, a port of the same library.
        root = yaml.CSafeLoader(text).get_single_node()
    except yaml.YAMLError:
        return  # Pulumi says what is wrong
    for key, value in root.value if isinstance(root, yaml.MappingNode) else ():
        yield "", key, value
        if key.value == "config" and isinstance(value, yaml.MappingNode):
            yield from (("config", name, setting) for name, setting in value.value)


def _scalars(node: yaml.Node) -> Iterator[yaml.ScalarNode]:
    """Yield the texts, numbers and booleans in a value."""
    if isinstance(node, yaml.ScalarNode):
        yield node
        return
    children: list[Any] = node.value
    for child in chain.from_iterable(children) if isinstance(node, yaml.MappingNode) else children:
        yield from _scalars(child)
