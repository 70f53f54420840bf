"""Events, by which a sync tells an object's owner what is wrong. Each object has at most one."""

import time
from collections.abc import Iterable, Sequence
from datetime import UTC, datetime

from .client import Client, Json, StatusError

_MOST_LINES = 10

# Kubernetes deletes an Event after an hour.
_RENEWAL_SECONDS = 600


def warning(reason: str, problems: Sequence[str]) -> Json:
    """Return the fields of an Event with a line for each problem. Pure."""
    more = [f"and {len(problems) - _MOST_LINES} more"] if len(problems) > _MOST_LINES else []
    return {"type": "Warning", "reason": reason, "message": "\n".join([*problems[:_MOST_LINES], *more])}


class EventWriter:
    """Writes Events, and remembers them."""

    def __init__(self, kubernetes: Client) -> None:
        self._kubernetes = kubernetes
        self._written: dict[str, tuple[Json, float]] = {}

    def write(self, events: Iterable[Json]) -> None:
        """Write the Events that have changed or will expire, and forget all others. Raises SyncError."""
        wanted = {each["metadata"]["name"]: each for each in events}
        self._written = {
            name: (event, at)
            for name, (event, at) in self._written.items()
            if event == wanted.get(name) and time.monotonic() - at < _RENEWAL_SECONDS
        }
        times = dict.fromkeys(("firstTimestamp", "lastTimestamp"), datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%SZ"))
        errors: list[StatusError] = []
        for name in sorted(wanted.keys() - self._written.keys()):
            event = wanted[name]
            path = f"/api/v1/namespaces/{event['involvedObject']['namespace']}/events/{name}"
            try:
                self._kubernetes.call("PUT", path, event | times)
            except StatusError as error:
                # A namespace that refuses Events must not hide those of the others.
                errors.append(error)
            else:
                self._written[name] = (event, time.monotonic())
        if errors:
            raise errors[0]
