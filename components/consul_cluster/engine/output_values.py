"""Read outputs outside of `apply`, as hooks must, and handle the values that a preview does not know."""

from collections.abc import Awaitable, Callable, Mapping
from typing import Any, TypeVar, cast

import pulumi
from pulumi.runtime.sync_await import _sync_await  # pyright: ignore[reportPrivateUsage]

T = TypeVar("T")

UNKNOWN: Any = pulumi.UNKNOWN
"""An input that a preview treats as unknown, so that no provider checks the resource."""

UNKNOWN_TEXT = pulumi.runtime.rpc.UNKNOWN
"""The same as a string. The engine passes it to a plugin, and takes it for unknown in any input."""


async def value_of(output: pulumi.Output[T]) -> T | None:
    """Wait for an output. Return None if a preview does not know all of it."""
    return await output.future()


def result_of(awaitable: Awaitable[T]) -> T:
    """Wait in a constructor, which cannot `await`. Pulumi's event loop keeps running."""
    return _sync_await(awaitable)


async def hook_value(values: Mapping[str, Any] | None, key: str) -> dict[str, Any]:
    """Return a map among the inputs or outputs that a hook gets. Secrets are revealed; unknown parts are UNKNOWN."""
    output: Any = pulumi.Output.from_input((values or {}).get(key, {}))
    return await output.future(with_unknowns=True) or {}


def with_strings(value: Any, change: Callable[[str], Any]) -> Any:
    """Return a value in which each string is changed, also inside outputs. The keys of maps stay."""
    if isinstance(value, pulumi.Output):
        return cast("pulumi.Output[Any]", value).apply(lambda known: with_strings(known, change))
    if isinstance(value, dict):
        return {key: with_strings(item, change) for key, item in cast("dict[str, Any]", value).items()}
    if isinstance(value, list | tuple):
        return [with_strings(item, change) for item in cast("list[Any]", value)]
    return change(value) if isinstance(value, str) else value
