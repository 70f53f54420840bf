"""Consul's API: reads, blocking queries, and writes with check-and-set."""

import json
from collections.abc import Callable, Sequence
from typing import Any

from .client import Client, Json, StatusError, SyncError

_LARGE_READ_SECONDS = 30
_BLOCKING_SECONDS = 20


class OvertakenError(SyncError):
    """A check-and-set has failed: somebody has written after this pod has read."""


class Consul:
    """Consul's servers. Paths are those below /v1/. Each method raises SyncError."""

    def __init__(self, client: Client) -> None:
        self._client = client

    def read(self, path: str) -> Any:
        """Return the answer to a query."""
        return json.loads(self._client.call("GET", f"/v1/{path}"))

    def read_large(self, path: str) -> bytes:
        """Return an answer that may have megabytes. It is not parsed, so that the caller can skip an unchanged one."""
        return self._client.call("GET", f"/v1/{path}", seconds=_LARGE_READ_SECONDS)

    def blocking_query(self, path_and_query: str, on_change: Callable[[Any], None]) -> Callable[[], None]:
        """Return a function that waits some seconds for a change after its last call, and passes on the new answer.

        https://developer.hashicorp.com/consul/api-docs/features/blocking
        """
        index = ""

        def wait() -> None:
            nonlocal index
            path = f"/v1/{path_and_query}&index={index}&wait={_BLOCKING_SECONDS}s"
            with self._client.open("GET", path, seconds=_BLOCKING_SECONDS + 5) as response:
                body, new_index = response.read(), response.headers.get("X-Consul-Index", "")
            if new_index != index:
                on_change(json.loads(body))
                index = new_index

        return wait

    def write(self, path: str, body: Json) -> None:
        """Write without a check-and-set."""
        self._client.call("PUT", f"/v1/{path}", body)

    def check_and_set(self, method: str, path: str, index: int, body: Json | None = None) -> None:
        """Write or delete what has this ModifyIndex; 0 if it must not exist. Otherwise raise OvertakenError."""
        if not json.loads(self._client.call(method, f"/v1/{path}?cas={index}", body)):
            raise OvertakenError

    def transact(self, operations: Sequence[Json], *, seconds: float = 0) -> list[Json]:
        """Apply all operations or none, and return their results. Raises OvertakenError if an index is stale.

        https://developer.hashicorp.com/consul/api-docs/txn
        """
        try:
            return json.loads(self._client.call("PUT", "/v1/txn", operations, seconds=seconds))["Results"]
        except StatusError as error:
            if "index is stale" in error.reason:
                raise OvertakenError from None
            raise
