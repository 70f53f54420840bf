"""Keep the component's stack frames out of Pulumi's error messages and out of the stack's state."""

import sys
from collections.abc import Generator
from contextlib import contextmanager


@contextmanager
def without_source_positions() -> Generator[None]:
    """Declare resources without a stack trace. An exception that leaves the block has its whole traceback.

    The SDK records where each resource is declared, and the engine prints these frames below each error of the
    resource. They would bury a refusal or a Job's message. The SDK records none if Python shows it only its own frame.
    """
    before = getattr(sys, "tracebacklimit", None)
    sys.tracebacklimit = 1
    try:
        yield
    finally:
        sys.tracebacklimit = before
