"""Read and combine nested maps and lists in which any value may have a wrong type."""

from collections.abc import Iterable, Iterator, Sequence
from typing import Any, cast

Tree = dict[str, Any]
Keys = tuple[str, ...]


def at(value: object, *keys: str) -> Any:
    """Return the value below the keys, or None."""
    for key in keys:
        value = cast("Tree", value).get(key) if isinstance(value, dict) else None
    return value


def map_at(value: object, *keys: str) -> Tree:
    """Return the map below the keys, or an empty one."""
    return cast("Tree", found) if isinstance(found := at(value, *keys), dict) else {}


def list_at(value: object, *keys: str) -> list[Any]:
    """Return the list below the keys, or an empty one."""
    return cast("list[Any]", found) if isinstance(found := at(value, *keys), list) else []


def text_at(value: object, *keys: str) -> str:
    """Return the string, number or boolean below the keys as a string, or an empty one."""
    found = at(value, *keys)
    if isinstance(found, bool):
        return str(found).lower()
    return str(found).strip() if isinstance(found, str | int | float) else ""


def flag_at(value: object, *keys: str, default: bool = False) -> bool:
    """Return the boolean below the keys, as Go parses it. In the chart, "-" stands for the default."""
    text = text_at(value, *keys).lower()
    return default if text in ("", "-") else text in ("true", "t", "1")


def leaves(value: Any, keys: Keys = (), *, in_lists: bool = False) -> Iterator[tuple[Keys, Any]]:
    """Yield each value that has no keys of its own, after the keys that lead to it."""
    children: Iterable[tuple[object, Any]]
    if value and isinstance(value, dict):
        children = cast("Tree", value).items()
    elif value and in_lists and isinstance(value, list):
        children = enumerate(cast("list[Any]", value))
    else:
        yield keys, value
        return
    for key, child in children:
        yield from leaves(child, (*keys, str(key)), in_lists=in_lists)


def nested(keys: Sequence[str], value: Any) -> Any:
    """Return the maps that have a value below the keys."""
    return {keys[0]: nested(keys[1:], value)} if keys else value


def merged(first: Any, second: Any) -> Any:
    """Return the second value laid over the first, as Helm does."""
    if map_at(first) and (map_at(second) or second == {}):
        return first | {key: merged(first.get(key), each) for key, each in second.items()}
    return second
