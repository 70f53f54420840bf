"""Ask the Envoys of unready pods whether their application is healthy."""

from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from http.client import HTTPConnection, HTTPException
from threading import Lock

from .pods import PodKey
from .readiness import Answers

_ANSWER_SECONDS = 3
_QUESTIONS_AT_ONCE = 50


class Envoys:
    """The last answers. A silent Envoy counts as unhealthy, and does not delay the others."""

    def __init__(self, port: int, on_change: Callable[[list[PodKey]], None]) -> None:
        self._port, self._on_change = port, on_change
        self._answers: dict[PodKey, bool] = {}
        self._asked: set[PodKey] = set()
        self._lock = Lock()
        self._pool = ThreadPoolExecutor(_QUESTIONS_AT_ONCE)

    @property
    def answers(self) -> Answers:
        """Return the last answers."""
        with self._lock:
            return self._answers.copy()

    def ask(self, addresses: Mapping[PodKey, str]) -> None:
        """Ask these pods, unless a question is still open, and forget the answers of all others."""
        with self._lock:
            self._answers = {key: healthy for key, healthy in self._answers.items() if key in addresses}
            keys = addresses.keys() - self._asked
            self._asked |= keys
        for key in keys:
            self._pool.submit(self._ask, key, addresses[key])

    def _ask(self, key: PodKey, address: str) -> None:
        try:
            with closing(HTTPConnection(address, self._port, timeout=_ANSWER_SECONDS)) as connection:
                connection.request("GET", "/health")
                healthy = connection.getresponse().status == 200
        except (OSError, HTTPException):
            healthy = False
        with self._lock:
            self._asked.discard(key)
            before, self._answers[key] = self._answers.get(key), healthy
        if before != healthy:
            self._on_change([key])
