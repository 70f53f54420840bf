"""Generate the types of the arguments of `Settings` from its JSON schema."""

from collections.abc import Iterator, Mapping
from typing import Any

from pydantic.alias_generators import to_snake

from consul_cluster.all_settings import Settings

ARGS = "components/consul_cluster/args.py"

_HEAD = '''\
"""The types of the arguments of `Settings`. Do not edit: `make docs` writes this file.

Inside a value, a key may be in camel case, as in docs/reference/settings.md, or in snake case.
"""

# fmt: off

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, Literal, Required, TypedDict

from pulumi import Input
'''

_SCALARS = {"string": "str", "integer": "int", "boolean": "bool"}

Schema = Mapping[str, Any]


def args_module() -> str:
    """Return the module with a TypedDict for the settings, and one for each type of map inside them."""
    schema = Settings.model_json_schema()
    # Any argument may come from the stack's configuration instead, and None stands for its default.
    arguments = [f"{to_snake(key)}: {_input(spec, key, optional=True)}" for key, spec in schema["properties"].items()]
    classes = [_class(name, model["description"], [*_fields(model)]) for name, model in schema["$defs"].items()]
    return "\n\n".join([_HEAD, *classes, _class("Settings", "The arguments of `Settings`.", arguments)])


def _class(name: str, description: str, fields: list[str]) -> str:
    lines = [f'"""{description.splitlines()[0]}"""', "", *fields]
    return f"class {name}ArgsDict(TypedDict, total=False):\n" + "".join(f"    {line}".rstrip() + "\n" for line in lines)


def _fields(model: Schema) -> Iterator[str]:
    for key, spec in model["properties"].items():
        names, hint = dict.fromkeys((key, to_snake(key))), _input(spec, key)
        required = key in model.get("required", ()) and len(names) == 1
        yield from (f"{name}: Required[{hint}]" if required else f"{name}: {hint}" for name in names)


def _input(spec: Schema, key: str, *, optional: bool = False) -> str:
    # Quantities and some other strings also take a number.
    number = " | float" if key in ("cpu", "clientMaxUnavailable") else ""
    return f"Input[{_type(spec)}{number}]" + (" | None" if optional else "")


def _type(spec: Schema) -> str:
    if "anyOf" in spec:
        return " | ".join(_type(choice) for choice in spec["anyOf"] if choice != {"type": "null"})
    if "$ref" in spec:
        return f"{spec['$ref'].rpartition('/')[2]}ArgsDict"
    if "enum" in spec:
        return f"Literal[{', '.join(map(repr, spec['enum']))}]".replace("'", '"')
    if spec["type"] == "array":
        return f"Sequence[{_input(spec['items'], '')}]"
    if spec["type"] == "object":
        values = spec["additionalProperties"]
        return f"Mapping[str, {'Any' if values is True else _input(values, '')}]"
    return _SCALARS[spec["type"]]
