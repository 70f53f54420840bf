"""Wait for a condition with a time limit."""

import time
from collections.abc import Iterator


def poll(limit_seconds: float, interval_seconds: float = 1) -> Iterator[None]:
    """Yield at once, and after each interval until the limit has passed.

    The caller leaves the loop when its condition holds. If the loop ends by itself, the wait has timed out.
    """
    deadline = time.monotonic() + limit_seconds
    yield
    while time.monotonic() < deadline:
        time.sleep(interval_seconds)
        yield
