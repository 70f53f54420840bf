"""CEL expressions for the JSON patches of a pod. Pure."""

import json
from collections.abc import Iterable
from typing import Any, cast

from pydantic.alias_generators import to_camel


def manifest(value: Any) -> Any:
    """Return the arguments of Pulumi's Python SDK with the keys of Kubernetes' API."""
    if isinstance(value, dict):
        return {to_camel(key.rstrip("_")): manifest(item) for key, item in cast("dict[str, Any]", value).items()}
    return [manifest(item) for item in cast("list[Any]", value)] if isinstance(value, list) else value


def create(parent: str, field: str, empty: str) -> str:
    """Return the expression for the patches that create a list or a map of the pod, if it is missing."""
    path = literal(f"/{parent.replace('.', '/')}/{field}")
    return f"(has(object.{parent}.{field}) ? [] : [{add(path, empty)}])"


def set_all(field: str, values: dict[str, str]) -> str:
    """Return the expression for the patches that set labels or annotations."""
    return list_of(add(path_of(field, key), literal(value)) for key, value in values.items())


def path_of(field: str, key: str) -> str:
    """Return the expression for the path of a label or an annotation."""
    return literal(f"/metadata/{field}/{key.replace('/', '~1')}")


def list_of(items: Iterable[str]) -> str:
    """Return the expression for a list of expressions."""
    return f"[{', '.join(items)}]"


def add(path: str, value: str) -> str:
    """Return the expression for a patch that sets a value, or inserts it into a list."""
    return f"JSONPatch{{op: 'add', path: {path}, value: {value}}}"


def literal(value: Any) -> str:
    """Return a JSON value as an expression. Without `dyn`, all values of a map would need the same type."""
    if isinstance(value, dict):
        pairs = (f"{literal(key)}: dyn({literal(item)})" for key, item in cast("dict[str, Any]", value).items())
        return f"{{{', '.join(pairs)}}}"
    if isinstance(value, list):
        return list_of(map(literal, cast("list[Any]", value)))
    return json.dumps(value)
