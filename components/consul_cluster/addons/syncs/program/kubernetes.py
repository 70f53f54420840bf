"""Kubernetes' API: lists in pages, and a watch that keeps a cache.

https://kubernetes.io/docs/reference/using-api/api-concepts/#efficient-detection-of-changes
"""

import json
import time
from collections.abc import Callable, Collection, Iterable, Iterator
from dataclasses import dataclass, replace
from threading import Event
from typing import Generic, NamedTuple, TypeVar
from urllib.parse import urlencode

from .client import Client, Json, StatusError, SyncError
from .rounds import Key, Sync
from .tasks import Tasks

T = TypeVar("T")

_PAGE_OBJECTS = 100

# How long a round or an audit waits for the first list.
_FIRST_LIST_SECONDS = 10

# A silent connection is noticed 5 s after the end of its watch.
_WATCH_SECONDS = 20

# The version of a watch is too old, or newer than the cluster's.
_EXPIRED = (410, 504)

_TOO_MANY_REQUESTS = 429

# After a watch that has failed midway, only the regular end of the next one is a success. So that one is short.
_TRIAL_SECONDS = 2

# A watch that ends sooner, and without an event, has failed. client-go has the same rule.
_SHORTEST_SECONDS = 1


@dataclass(frozen=True)
class Query:
    """Objects of one kind; without `namespace`, those of all namespaces. `labels` and `fields` are selectors."""

    api: str
    plural: str
    namespace: str = ""
    labels: str = ""
    fields: str = ""
    only_metadata: bool = False

    def path(self, **parameters: object) -> str:
        """Return the path with its parameters, except empty ones."""
        place = f"namespaces/{self.namespace}/" if self.namespace else ""
        # The API indents its answers for some clients.
        parameters |= {"labelSelector": self.labels, "fieldSelector": self.fields, "pretty": "false"}
        return f"/{self.api}/{place}{self.plural}?{urlencode([each for each in parameters.items() if each[1]])}"

    def accept(self, suffix: str = "") -> str:
        """Return the media type of its objects, or with the suffix `List` that of their list."""
        form = f";as=PartialObjectMetadata{suffix};g=meta.k8s.io;v=v1" if self.only_metadata else ""
        return f"application/json{form}"


SERVICES = Query("api/v1", "services")
SLICES = Query("apis/discovery.k8s.io/v1", "endpointslices")

SERVICE_LABEL = "kubernetes.io/service-name"
"""The label by which an EndpointSlice names its Service."""


class Name(NamedTuple):
    """An object's place."""

    namespace: str
    name: str


def name_of(found: Json) -> Name:
    """Return an object's place."""
    return Name(found["metadata"]["namespace"], found["metadata"]["name"])


def _version(found: Json) -> str:
    return found["metadata"]["resourceVersion"]


def _pages(client: Client, query: Query, objects: int = _PAGE_OBJECTS) -> Iterator[Json]:
    rest = {"continue": ""}
    while True:
        path = query.path(limit=objects, **rest)
        with client.open("GET", path, accept=query.accept("List")) as response:
            page: Json = json.loads(response.read())
        yield page
        if not (token := page["metadata"].get("continue")):
            return
        rest = {"continue": token}


def _objects(client: Client, query: Query) -> Iterator[Json]:
    for page in _pages(client, query):
        yield from page["items"] or ()


def read_limited(client: Client, query: Query, most_bytes: int) -> list[Json] | None:
    """Return the objects; None if their list has more than `most_bytes`. Raises SyncError."""
    with client.open("GET", query.path()) as response:
        body = response.read(most_bytes + 1)
    return json.loads(body)["items"] if len(body) <= most_bytes else None


class Watch(Generic[T]):
    """A cache of the objects of a query, as far as they are in `namespaces`. It keeps what `convert` makes of each."""

    def __init__(self, client: Client, query: Query, namespaces: Collection[str], convert: Callable[[Json], T]) -> None:
        self._client, self._query, self._namespaces, self._convert = client, query, {*namespaces}, convert
        self._cache: dict[Name, tuple[str, T]] = {}
        self._version = ""
        self._on_trial = False
        self._listed = Event()
        self._on_list: Callable[[], None] = lambda: None
        self._on_change: Callable[[Name, T | None, T | None], None] = lambda _name, _old, _new: None

    def feed(self, sync: Sync[Key], keys_of: Callable[[Name, T | None, T | None], Iterable[Key]]) -> None:
        """Request a round for the keys of each change, from the old and the new value. A new list starts an audit."""
        self._on_list = sync.request_audit
        self._on_change = lambda name, old, new: sync.request(keys_of(name, old, new))

    def start(self, tasks: Tasks, name: str, *, decides_readiness: bool = True) -> None:
        """Follow the objects from now on."""
        task = tasks.add(name, decides_readiness=decides_readiness)
        task.repeat(lambda: self._follow(task.succeed), every_seconds=1)

    def cached(self) -> dict[Name, T]:
        """Return the objects as the watch knows them. They may be outdated, so no write may rely on them."""
        self._await_list()
        return {name: value for name, (_, value) in sorted(self._cache.copy().items())}

    def peek(self, name: Name) -> T | None:
        """Return one object as the watch knows it."""
        return self._cache.get(name, ("", None))[1]

    def current(self, namespace: str = "", *, labels: str = "", fields: str = "") -> dict[Name, T]:
        """Return objects as they are at this moment, in the order of their names. Raises SyncError.

        Kubernetes sends their metadata, and only those whole that the cache lacks in this version.
        """
        self._await_list()
        query = replace(self._query, namespace=namespace, labels=labels or self._query.labels, fields=fields)
        found: dict[Name, T] = {}
        for listed in filter(self._is_followed, _objects(self._client, replace(query, only_metadata=True))):
            name = name_of(listed)
            if (known := self._cache.get(name)) and known[0] == _version(listed):
                found[name] = known[1]
            else:
                one = replace(query, namespace=name.namespace, fields=f"metadata.name={name.name}")
                found |= {name_of(each): self._convert(each) for each in _objects(self._client, one)}
        return dict(sorted(found.items()))

    def current_one(self, name: Name) -> T | None:
        """Return one object as it is at this moment. Raises SyncError."""
        return self.current(name.namespace, fields=f"metadata.name={name.name}").get(name)

    def _await_list(self) -> None:
        if not self._listed.wait(_FIRST_LIST_SECONDS):
            raise SyncError(f"Kubernetes has not listed its {self._query.plural} yet")

    def _is_followed(self, found: Json) -> bool:
        return name_of(found).namespace in self._namespaces

    def _follow(self, opened: Callable[[], None]) -> None:
        """List the objects if necessary, and then make one watch. After an error but 429, the next call lists again."""
        if is_new_list := not self._version:
            self._list()
        before = self._version
        try:
            self._watch(opened)
        except StatusError as error:
            if error.status != _TOO_MANY_REQUESTS:
                self._version = ""
            # It is normal that a version expires, but not that of a new list.
            if error.status not in _EXPIRED or is_new_list:
                raise
        if self._version == before and self._is_ahead():
            self._version = ""

    def _list(self) -> None:
        cache, version = dict[Name, tuple[str, T]](), ""
        for page in _pages(self._client, self._query):
            objects = filter(self._is_followed, page["items"] or ())
            cache |= {name_of(each): (_version(each), self._convert(each)) for each in objects}
            version = _version(page)
        self._cache, self._version = cache, version
        self._listed.set()
        self._on_list()

    def _watch(self, opened: Callable[[], None]) -> None:
        seconds = _TRIAL_SECONDS if self._on_trial else _WATCH_SECONDS
        before, began = self._version, time.monotonic()
        path = self._query.path(
            watch="true", allowWatchBookmarks="true", timeoutSeconds=seconds, resourceVersion=before
        )
        with self._client.open("GET", path, accept=self._query.accept(), seconds=seconds + 5) as response:
            if not self._on_trial:
                opened()
            self._on_trial = True
            for line in response:
                self._receive(line)
        if self._version == before and time.monotonic() - began < _SHORTEST_SECONDS:
            self._version = ""
            raise SyncError("Kubernetes has ended a watch at once, without an event")
        self._on_trial = False

    def _receive(self, line: bytes) -> None:
        if not line.endswith(b"\n"):
            raise SyncError("Kubernetes has ended a watch in the middle of an event")
        event = json.loads(line)
        kind, found = event["type"], event["object"]
        if kind == "ERROR":
            self._client.pause(found.get("details", {}).get("retryAfterSeconds"))
            raise StatusError(self._client.server.title, found.get("code", 0), found.get("message", ""))
        if kind != "BOOKMARK" and self._is_followed(found):
            self._apply(found, deleted=kind == "DELETED")
        self._version = _version(found)

    def _apply(self, found: Json, *, deleted: bool) -> None:
        name = name_of(found)
        old = self.peek(name)
        if deleted:
            new = None
            self._cache.pop(name, None)
        else:
            new = self._convert(found)
            self._cache[name] = (_version(found), new)
        if new != old:
            self._on_change(name, old, new)

    def _is_ahead(self) -> bool:
        """Return whether Kubernetes has gone back to an older version, as after a restore of its database.

        A watch from a future version gets no event, and no error.
        """
        any_object = replace(self._query, labels="", only_metadata=True)
        newest = _version(next(_pages(self._client, any_object, objects=1)))
        return (len(newest), newest) < (len(self._version), self._version)
