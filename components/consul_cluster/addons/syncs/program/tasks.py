"""Work that a thread repeats until the process ends, with a record of its successes and failures."""

import logging
import math
import random
import time
from collections.abc import Callable
from threading import Event, Thread

from .client import SyncError, time_limit_seconds

log = logging.getLogger()

_FIRST_PAUSE_SECONDS, _LONGEST_PAUSE_SECONDS = 0.25, 4

# A short time limit finds a lost server soon. It grows with each failure, in case the server is only busy.
_LIMIT_STEP_SECONDS, _LONGEST_LIMIT_SECONDS = 3, 30


def jittered(seconds: float) -> float:
    """Return 50 to 100 % of a time, so that pods do not act in step."""
    return seconds * random.uniform(0.5, 1)  # noqa: S311 - not a secret


def back_off_seconds(failures: int) -> float:
    """Return the pause after so many failures in a row. It doubles with each, up to a limit."""
    return jittered(min(_FIRST_PAUSE_SECONDS * 2 ** min(failures - 1, 10), _LONGEST_PAUSE_SECONDS))


class Task:
    """What the log, the metrics and the readiness probe show of one thread."""

    def __init__(self, name: str, *, decides_readiness: bool) -> None:
        self.name, self.decides_readiness = name, decides_readiness
        self.errors = 0
        self.failures = 0
        """The errors after the last success."""
        self._succeeded_at = -math.inf

    @property
    def age_seconds(self) -> float:
        """Return the time after the last success; infinite without one."""
        return time.monotonic() - self._succeeded_at

    @property
    def works(self) -> bool:
        """Return whether the last outcome is a success."""
        return not self.failures and self._succeeded_at > -math.inf

    def succeed(self) -> None:
        """Record a success."""
        if not self.works:
            log.info("%s: up to date", self.name)
        self.failures, self._succeeded_at = 0, time.monotonic()

    def fail(self, error: Exception) -> None:
        """Record and log a failure."""
        self.errors += 1
        self.failures += 1
        unexpected = None if isinstance(error, SyncError) else error
        log.error("%s: a round has failed, trying again: %s", self.name, error, exc_info=unexpected)

    def limit_calls(self) -> None:
        """Set the time limit for the requests of this thread."""
        time_limit_seconds.set(min(_LIMIT_STEP_SECONDS * (self.failures + 1), _LONGEST_LIMIT_SECONDS))

    def run(self, loop: Callable[[], None]) -> None:
        """Start the task's thread."""
        Thread(target=loop, name=self.name, daemon=True).start()

    def repeat(self, step: Callable[[], object], *, every_seconds: float, sooner: Event | None = None) -> None:
        """Start a thread that begins `step` at this interval, or when `sooner` is set. A failure is tried again."""
        wake = sooner or Event()

        def loop() -> None:
            while True:
                wake.clear()
                began = time.monotonic()
                self.limit_calls()
                try:
                    step()
                except Exception as error:
                    self.fail(error)
                    time.sleep(back_off_seconds(self.failures))
                else:
                    self.succeed()
                    wake.wait(began + every_seconds - time.monotonic())

        self.run(loop)


class Tasks:
    """All tasks of a pod."""

    def __init__(self) -> None:
        self.all: list[Task] = []

    def add(self, name: str, *, decides_readiness: bool = True) -> Task:
        """Return a new task. If it `decides_readiness`, the pod is ready only while it works."""
        task = Task(name, decides_readiness=decides_readiness)
        self.all.append(task)
        return task
