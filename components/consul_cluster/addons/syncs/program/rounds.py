"""The loop that all syncs share: a queue of keys, rounds that empty it, and an audit. See ../README.md."""

import time
from abc import ABC, abstractmethod
from collections.abc import Hashable, Iterable, Sequence
from itertools import islice
from threading import Condition, Event
from typing import Generic, TypeVar

from .consul import OvertakenError
from .tasks import Task, Tasks, back_off_seconds, jittered

Key = TypeVar("Key", bound=Hashable)

_PAUSE_AFTER_FAILURE_SECONDS = 0.25


class Queue(Generic[Key]):
    """The keys that need a round. Changes are urgent; what an audit finds is the backlog. Threads may share it."""

    def __init__(self) -> None:
        # Both say whether a key is urgent.
        self._ready: dict[Key, bool] = {}
        self._postponed: dict[Key, bool] = {}
        self._retry_at = 0.0
        self._woken = False
        self._changed = Condition()

    @property
    def has_backlog(self) -> bool:
        """Return whether keys of an audit, or postponed keys, are left."""
        with self._changed:
            return bool(self._postponed) or not all(self._ready.values())

    def add(self, keys: dict[Key, bool]) -> None:
        """Add keys, each with whether it is urgent. `take` returns even if there are none."""
        with self._changed:
            for key, urgent in keys.items():
                place = self._postponed if key in self._postponed else self._ready
                place[key] = urgent or place.get(key, False)
            self._woken = True
            self._changed.notify()

    def postpone(self, keys: dict[Key, bool], seconds: float) -> None:
        """Add keys that must wait, while others go on. They share the pause of those that are already waiting."""
        with self._changed:
            if not self._postponed:
                self._retry_at = time.monotonic() + seconds
            self._postponed |= {key: self._ready.pop(key, False) or urgent for key, urgent in keys.items()}

    def take(self, most_urgent: int, most_backlog: int) -> dict[Key, bool]:
        """Wait for keys, and remove and return the oldest of both kinds."""
        with self._changed:
            pause = self._retry_at - time.monotonic() if self._postponed else None
            self._changed.wait_for(lambda: self._ready or self._woken, pause)
            self._woken = False
            if time.monotonic() >= self._retry_at:
                self._ready, self._postponed = self._ready | self._postponed, {}
            changes = islice((key for key, urgent in self._ready.items() if urgent), most_urgent)
            backlog = islice((key for key, urgent in self._ready.items() if not urgent), most_backlog)
            return {key: self._ready.pop(key) for key in [*changes, *backlog]}


class Sync(ABC, Generic[Key]):
    """Keeps a part of Consul as Kubernetes says. A key names a unit of this work."""

    audit_seconds: float
    """The interval of the audits."""
    most_keys = 25
    most_backlog_keys = 5
    """How many changed keys a round takes, and how many of the backlog, for which a change must not wait long."""
    give_way_seconds = 0.25
    """The pause after the other pod was faster. It has the same work."""
    rest_seconds = 0.02
    """The pause after each round, in which the changes of a burst gather."""

    def __init__(self) -> None:
        self._queue = Queue[Key]()
        self._audit_requested, self._audited = Event(), Event()

    @abstractmethod
    def audit(self) -> Iterable[Key]:
        """Return the keys for which Consul may be wrong. It runs beside the rounds, and writes nothing."""

    @abstractmethod
    def reconcile(self, keys: Sequence[Key]) -> Iterable[Key]:
        """Make a round, and yield each key that is done. After an exception, the others are tried again."""

    def request(self, keys: Iterable[Key]) -> None:
        """Request a round for keys that have changed."""
        if changed := dict.fromkeys(keys, True):
            self._queue.add(changed)

    def request_audit(self) -> None:
        """Begin the next audit at once."""
        self._audit_requested.set()

    def start(self, tasks: Tasks, name: str, *, decides_readiness: bool = True) -> None:
        """Start the rounds and the audits."""
        rounds = tasks.add(name, decides_readiness=decides_readiness)
        rounds.run(lambda: self._work(rounds))
        audits = tasks.add(f"{name} (audit)", decides_readiness=decides_readiness)
        audits.repeat(self._audit, every_seconds=self.audit_seconds, sooner=self._audit_requested)

    def _audit(self) -> None:
        self._queue.add(dict.fromkeys(self.audit(), False))
        self._audited.set()
        # A round must follow this mark, also if it has no key: it records the success.
        self._queue.add({})

    def _work(self, task: Task) -> None:
        while True:
            time.sleep(self._round(task, self._queue.take(self.most_keys, self.most_backlog_keys)))

    def _round(self, task: Task, pending: dict[Key, bool]) -> float:
        """Return the pause after the round. It is a good round if it leaves no backlog."""
        pause = self.rest_seconds
        task.limit_calls()
        try:
            for key in self.reconcile([*pending]) if pending else ():
                del pending[key]
        except OvertakenError:
            self._queue.add(pending)
            pause = jittered(self.give_way_seconds)
        except Exception as error:
            task.fail(error)
            self._queue.postpone(pending, back_off_seconds(task.failures))
            return jittered(_PAUSE_AFTER_FAILURE_SECONDS)
        if self._audited.is_set() and not self._queue.has_backlog:
            task.succeed()
        return pause
