"""The rounds and the audit that give the mesh's instances the readiness of their pods."""

import json
import time
from collections.abc import Collection, Iterable, Mapping, Sequence
from functools import lru_cache
from urllib.parse import quote

from ..consul import Consul
from ..kubernetes import Name, Watch
from ..name_owners import Owners
from ..rounds import Sync
from .envoys import Envoys
from .pods import OWN_NODES, PodKey, Pods, changed, merged
from .readiness import Catalog, Change, Check, changes, pods_to_ask, read_checks

# A new pod may register before an EndpointSlice lists it.
_GRACE_SECONDS = 20

_TRANSACTION_OPERATIONS = 64

# For more slices than these, one list of all is cheaper than a question about each.
_MOST_SINGLE_SLICES = 5


@lru_cache(maxsize=1)
def _parse_checks(answer: bytes) -> tuple[list[Check], set[str]]:
    """Return the checks of the mesh sync, and the nodes that have any check."""
    found = json.loads(answer)
    return read_checks(found), {each["Node"] for each in found}


class ReadinessSync(Sync[PodKey]):
    """Follows the pods in `namespaces`. Those in `applications` may have a check of their own."""

    audit_seconds = 10
    most_keys = 500
    most_backlog_keys = 20

    def __init__(
        self,
        consul: Consul,
        slices: Watch[Pods],
        namespaces: Collection[str],
        applications: Collection[str],
        port: int,
        owners: Owners,
    ) -> None:
        super().__init__()
        self._consul, self._slices, self._owners = consul, slices, owners
        self._namespaces, self._applications = {*namespaces}, {*applications}
        self._envoys = Envoys(port, self.request)
        self._types: dict[PodKey, str] = {}
        """The types of the checks of unready pods."""
        self._dead_since: dict[PodKey, float] = {}
        self._overdue: set[PodKey] = set()
        self._suspects: set[PodKey] = set()
        """What the last audit has found. The cache may be the cause."""
        slices.feed(self, lambda _name, old, new: changed(old, new))

    def ask_envoys(self) -> None:
        """Ask the Envoys of unready pods once."""
        self._envoys.ask(pods_to_ask(merged(self._slices.cached().values()), self._types, self._applications))

    def audit(self) -> Iterable[PodKey]:
        """Compare all checks and nodes with the pods, and note for how long each has had no pod."""
        now, nodes = time.monotonic(), self._nodes()
        # A follower needs five times as long to fetch them from the leader. No write relies on them.
        checks, occupied = _parse_checks(self._consul.read_large(f"health/state/any?stale&{OWN_NODES}"))
        slices = self._slices.current()
        pods = merged(slices.values())
        empty = {node: node in nodes for node in (nodes | {key.node for key in pods}) - occupied}
        found = changes(Catalog(checks, empty), pods, self._envoys.answers, self._unknown(slices), self._owners)
        self._types = _types_of_unready(checks, pods)
        self._dead_since = {each.pod: self._dead_since.get(each.pod, now) for each in found if each.deletes}
        self._overdue = {key for key, since in self._dead_since.items() if now - since >= _GRACE_SECONDS}
        # A round corrects the whole service of a pod, so one pod of each is enough.
        self._suspects = {*{each.subject: each.pod for each in self._due(found)}.values()}
        return self._suspects

    def reconcile(self, keys: Sequence[PodKey]) -> Sequence[PodKey]:
        """Read the catalog first, so that the check-and-set fails if the other pod has written something newer."""
        catalog = self._read_catalog({*keys})
        found = self._plan_from_cache(catalog) if self._suspects.isdisjoint(keys) else None
        if found is None:
            found = self._plan(catalog, self._slices.current())
        operations = [each.operation for each in found]
        for first in range(0, len(operations), _TRANSACTION_OPERATIONS):
            self._consul.transact(operations[first : first + _TRANSACTION_OPERATIONS])
        return keys

    def _plan(self, catalog: Catalog, slices: Mapping[Name, Pods]) -> list[Change]:
        pods = merged(slices.values())
        self._types |= _types_of_unready(catalog.checks, pods)
        return self._due(changes(catalog, pods, self._envoys.answers, self._unknown(slices), self._owners))

    def _due(self, found: Iterable[Change]) -> list[Change]:
        return [each for each in found if not each.deletes or each.pod in self._overdue]

    def _plan_from_cache(self, catalog: Catalog) -> list[Change] | None:
        """Return the changes if they follow from a few slices, and Kubernetes confirms these."""
        slices = self._slices.cached()
        found = self._plan(catalog, slices)
        keys = {each.pod for each in found}
        names = [name for name, pods in slices.items() if not pods.keys().isdisjoint(keys)]
        if len(names) > _MOST_SINGLE_SLICES or not all(each.follows_pod for each in found):
            return None
        return found if all(self._slices.current_one(name) == slices[name] for name in names) else None

    def _read_catalog(self, keys: set[PodKey]) -> Catalog:
        """Return the nodes of these pods, and their whole services: an instance's health may depend on the others."""
        on_node = {node: self._consul.read(f"health/node/{node}") for node in {key.node for key in keys}}
        names = {check.ServiceName for found in on_node.values() for check in read_checks(found) if check.pod in keys}
        checks = (each for name in names for each in self._consul.read(f"health/checks/{quote(name)}?{OWN_NODES}"))
        empty = [node for node, found in on_node.items() if not found]
        existing = self._nodes() if empty else set[str]()
        return Catalog(read_checks(checks), {node: node in existing for node in empty})

    def _nodes(self) -> set[str]:
        return {each["Node"] for each in self._consul.read(f"catalog/nodes?{OWN_NODES}")}

    def _unknown(self, slices: Iterable[Name]) -> set[str]:
        """Return the namespaces whose pods are unknown.

        A Service has a slice also without pods. If somebody has deleted the Service, its pods must not count as dead.
        """
        return self._namespaces - {name.namespace for name in slices}


def _types_of_unready(checks: Iterable[Check], pods: Pods) -> dict[PodKey, str]:
    return {check.pod: check.Type for check in checks if check.pod in pods and pods[check.pod].unready}
