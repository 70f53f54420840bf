"""Keep the component's stack frames out of Pulumi's error messages and out of the stack's state."""

from collections.abc import Generator
from contextlib import contextmanager
from typing import Any

from pulumi.runtime import resource
from pulumi.runtime.proto.source_pb2 import StackTrace

# The SDK's function that reads the stack: up to version 3.278, and from 3.279 on.
_WITHOUT_FRAMES = {
    "_get_stack_trace": StackTrace,
    "_get_stack_trace_and_source_position": lambda: (StackTrace(), None),
}


@contextmanager
def without_source_positions() -> Generator[None]:
    """Declare resources without a stack trace.

    The SDK records where each resource is declared, and the engine prints these frames below each error of the
    resource. They would bury a refusal or a Job's message.
    """
    sdk: Any = vars(resource)
    before = {name: sdk[name] for name in _WITHOUT_FRAMES if name in sdk}
    sdk.update({name: _WITHOUT_FRAMES[name] for name in before})
    try:
        yield
    finally:
        sdk.update(before)
