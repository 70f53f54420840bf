"""Measure how slow the machine is during a test: docs/reference/testing.md, Behavior and time."""

import time
import zlib
from collections.abc import Generator, Sequence
from contextlib import contextmanager
from statistics import mean
from threading import Event, Thread

from tests.support.writes import LONGEST_GAP_SECONDS

# The probe does not count its wait for a core, so a product that uses more cannot raise its own limit.
# zlib runs without Python's global lock.
_TEXT = " ".join(map(str, range(30_000))).encode()
_PAUSE_SECONDS = 1

# What the probe takes on a Xeon at 2.0 GHz.
REFERENCE_SECONDS = 0.011

_LARGEST_FACTOR = 3


def _probe() -> float:
    started = time.thread_time()
    zlib.compress(_TEXT)
    return time.thread_time() - started


@contextmanager
def probed() -> Generator[list[float]]:
    """Yield a list that gets the processor time of a fixed computation once a second."""
    durations, stop = [_probe()], Event()

    def repeat() -> None:
        while not stop.wait(_PAUSE_SECONDS):
            durations.append(_probe())

    thread = Thread(target=repeat)
    thread.start()
    try:
        yield durations
    finally:
        stop.set()
        thread.join()


def gap_limit(aim: float, durations: Sequence[float]) -> float:
    """Return the aim, scaled by the machine's slowdown. No machine excuses an outage."""
    factor = min(mean(durations) / REFERENCE_SECONDS, _LARGEST_FACTOR)
    return max(aim, min(aim * factor, LONGEST_GAP_SECONDS))
