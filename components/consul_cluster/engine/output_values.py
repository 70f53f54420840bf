"""Read outputs outside of `apply`, as hooks must, and handle the values that a preview does not know."""

from collections.abc import Awaitable, Mapping
from typing import Any, TypeVar

import pulumi
from pulumi.runtime.sync_await import _sync_await  # pyright: ignore[reportPrivateUsage]

T = TypeVar("T")

UNKNOWN: Any = pulumi.UNKNOWN
"""An input that a preview treats as unknown, so that no provider checks the resource."""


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


def has_unknown_text(value: object) -> bool:
    """Return whether an argument of a plugin contains the text that the engine passes for an unknown output."""
    return pulumi.runtime.rpc.UNKNOWN in str(value)
