"""The rounds and the audit of the Service sync: ../../../catalog/README.md, Services."""

import json
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextvars import copy_context
from dataclasses import dataclass
from functools import lru_cache, partial
from pathlib import Path
from urllib.parse import quote

from ..annotations import NameRules, Problem, Registration, read_service
from ..client import Json, StatusError, SyncError
from ..kubernetes import SERVICE_LABEL, SERVICES, SLICES, Name, Watch
from ..name_owners import MERGED_LOOKUP, is_merged, name_owners
from ..pod import Pod
from ..rounds import Sync
from ..tasks import log
from .catalog import EXTERNAL, Entries, Step, read_entries, set_node, steps, transactions
from .instances import NAMESPACE_META, Instance, Slice, instances_of, read_slice

Wanted = Sequence[Instance] | Problem

# Each operation costs the servers time in proportion to all instances of the node.
_WRITE_SECONDS = 10


@dataclass(frozen=True)
class Config:
    """What the Service sync registers."""

    node: str
    guard: str
    """The entry of the key-value store that every transaction changes."""
    namespaces: Sequence[str]
    """Those of the Services. Without any, the Service sync sends no request to Kubernetes."""
    external: Sequence[tuple[str, str, str, int]]
    """The ID, the service, the address and the port of each external instance."""
    reserved: str
    logins: Sequence[str]
    """The setting serviceLogins."""
    suffix: bool
    problems_file: str
    """It gets a line `NAMESPACE/SERVICE: PROBLEM` for each Service that cannot be registered."""


class ServiceSync(Sync[Name]):
    """Keeps the instances of one node equal to the annotated Services and the external services."""

    audit_seconds = 25
    give_way_seconds = 1

    def __init__(self, config: Config, pod: Pod) -> None:
        super().__init__()
        self._config, self._consul = config, pod.consul
        self._external = [Instance(*each) for each in config.external]
        self._owners = name_owners(config.logins, (each.service for each in self._external))
        rules = NameRules(config.reserved, self._owners, config.suffix)
        self.services = Watch(pod.kubernetes, SERVICES, config.namespaces, partial(read_service, rules=rules))
        self.slices = Watch(pod.kubernetes, SLICES, config.namespaces, read_slice)
        self.services.feed(self, lambda name, _old, _new: [name])
        self.slices.feed(self, self._registered_services)
        self._readers = ThreadPoolExecutor(10)
        self._parse_nodes = lru_cache(maxsize=1)(self._read_nodes)
        # A round reads only the services in which the last audit, or the key's last round, has seen instances.
        self._audited_entries: dict[Name, Entries] = {}
        self._names: dict[Name, set[str]] = {}
        self._problems: dict[Name, Problem] = {}
        self._write_problems()

    def _registered_services(self, name: Name, old: Slice | None, new: Slice | None) -> Iterable[Name]:
        return filter(self.services.peek, (Name(name.namespace, each.service) for each in (old, new) if each))

    def audit(self) -> Iterator[Name]:
        """Compare the whole node with the caches, and look for names that are shared by accident."""
        live, has_merged_name = self._parse_nodes(self._consul.read_large("internal/ui/nodes?stale"))
        self._audited_entries = live
        if has_merged_name:
            # Consul's metrics count the lookups of each name.
            self._consul.read(f"health/service/{MERGED_LOOKUP}")
        services, slices = (self.services.cached(), self.slices.cached()) if self._config.namespaces else ({}, {})
        slices_of = defaultdict[Name, list[Slice]](list)
        for name, each in slices.items():
            slices_of[Name(name.namespace, each.service)].append(each)
        for key in sorted({EXTERNAL, *live, *self._problems.copy(), *(key for key in services if services[key])}):
            wanted, entries = self._wanted(key, services.get(key), slices_of[key]), live.get(key, Entries())
            if self._steps(wanted, entries) or self._problems.get(key) != _problem(wanted):
                yield key

    def _read_nodes(self, answer: bytes) -> tuple[dict[Name, Entries], bool]:
        nodes: list[Json] = [each for each in json.loads(answer) if not each.get("PeerName")]
        users = defaultdict[str, set[str]](set)
        for service in (service for node in nodes for service in node["Services"] or ()):
            if not service.get("Kind") and NAMESPACE_META in (service.get("Meta") or ()):
                users[service["Service"]].add(service["Meta"][NAMESPACE_META])
        external = {each.service for each in self._external}
        merged = any(is_merged(name, own, self._owners, external=name in external) for name, own in users.items())
        own = next((each for each in nodes if each["Node"] == self._config.node), None)
        return read_entries(own["Services"] or (), own["Checks"] or ()) if own else {}, merged

    def reconcile(self, keys: Sequence[Name]) -> Iterator[Name]:
        """Read the guard first, so that what this pod writes is newer than all that the other pod has written.

        A key that fails does not stop the others.
        """
        index, plans, errors = self._guard_index(), dict[Name, list[Step]](), list[SyncError]()
        # With the context, the readers have this thread's time limit.
        answers = {key: self._readers.submit(copy_context().run, self._read_kubernetes, key) for key in keys}
        for key, answer in answers.items():
            try:
                plans[key] = self._plan(key, answer.result())
            except SyncError as error:
                errors.append(error)
        yield from (key for key, plan in plans.items() if not plan)
        for key in filter(plans.get, plans):
            try:
                for operations in transactions(plans[key]):
                    index = self._write(index, operations)
            except StatusError as error:
                errors.append(error)
            else:
                yield key
        if errors:
            raise errors[0]

    def _read_kubernetes(self, key: Name) -> Wanted:
        service, slices = None, dict[Name, Slice]()
        if key.namespace in self._config.namespaces:
            service = self.services.current_one(key)
        if isinstance(service, Registration):
            slices = self.slices.current(key.namespace, labels=f"{SERVICE_LABEL}={key.name}")
        return self._wanted(key, service, slices.values())

    def _wanted(self, key: Name, service: Registration | Problem | None, slices: Iterable[Slice]) -> Wanted:
        if isinstance(service, Registration):
            return instances_of(key, service, slices)
        return self._external if key == EXTERNAL else service or []

    def _plan(self, key: Name, wanted: Wanted) -> list[Step]:
        self._report(key, _problem(wanted))
        names = set[str]() if isinstance(wanted, Problem) else {each.service for each in wanted}
        seen = self._names.get(key, set()) | self._audited_entries.get(key, Entries()).names
        live = self._read_catalog(key, names | seen)
        self._names[key] = names | live.names
        if not self._names[key]:
            del self._names[key]
        plan = self._steps(wanted, live)
        return [[set_node(self._config.node)], *plan] if plan and not live.instances else plan

    def _steps(self, wanted: Wanted, live: Entries) -> list[Step]:
        return steps(self._config.node, wanted, live, self._owners)

    def _read_catalog(self, key: Name, names: Iterable[str]) -> Entries:
        """Read by the services' names, for which Consul has an index. A query for the node would scan all of it."""
        node = self._config.node
        query = "consistent&filter=" + quote(f'Node.Node == "{node}"')
        found = [each for name in names for each in self._consul.read(f"health/service/{quote(name, '')}?{query}")]
        checks = [check for each in found for check in each["Checks"]]
        if key == EXTERNAL:
            checks += self._consul.read(f"health/node/{node}?consistent&filter=" + quote('ServiceID == ""'))
        return read_entries((each["Service"] for each in found), checks).get(key, Entries())

    def _guard_index(self) -> int:
        (result,) = self._consul.transact([{"KV": {"Verb": "get-or-empty", "Key": self._config.guard}}])
        return result["KV"].get("ModifyIndex", 0)

    def _write(self, index: int, operations: Sequence[Json]) -> int:
        """Write if the guard has this index, and return its next one."""
        # Consul changes the index only together with the content, such as the flags.
        guard = {"KV": {"Verb": "cas", "Key": self._config.guard, "Index": index, "Flags": index}}
        return self._consul.transact([guard, *operations], seconds=_WRITE_SECONDS)[0]["KV"]["ModifyIndex"]

    def _report(self, key: Name, problem: Problem | None) -> None:
        if problem == self._problems.get(key):
            return
        if problem:
            self._problems[key] = problem
            log.warning("%s/%s: %s", *key, problem.text)
        else:
            del self._problems[key]
        self._write_problems()

    def _write_problems(self) -> None:
        file = Path(self._config.problems_file)
        draft = file.with_suffix(".new")
        lines = (f"{key.namespace}/{key.name}: {problem.text}\n" for key, problem in self._problems.items())
        draft.write_text("".join(sorted(lines)), "utf-8")
        draft.replace(file)


def _problem(wanted: Wanted) -> Problem | None:
    return wanted if isinstance(wanted, Problem) else None


def start(config: Config, pod: Pod) -> None:
    """Start the sync's tasks."""
    sync = ServiceSync(config, pod)
    if config.namespaces:
        sync.services.start(pod.tasks, "Watch of Services")
        sync.slices.start(pod.tasks, "Watch of EndpointSlices")
    sync.start(pod.tasks, "Instances")
