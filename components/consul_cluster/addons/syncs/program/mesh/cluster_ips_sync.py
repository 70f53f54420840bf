"""The rounds that tell Consul the cluster IPs of its services, for transparent proxies."""

from collections.abc import Iterable, Mapping, Sequence
from enum import Enum, auto

from ..client import Json
from ..consul import OvertakenError
from ..kubernetes import SERVICES, SLICES, Name, Watch
from ..pod import Pod
from ..rounds import Sync
from .cluster_ips import Assignment, assignments, destinations, fingerprint, request_body
from .mesh_state import (
    Entry,
    MeshState,
    Proxy,
    Service,
    Slice,
    node_path,
    read_entry,
    read_proxies,
    read_service,
    read_slice,
)
from .pods import OWN_NODES, Pods, merged

_HASH_META = "cluster-ips"

# In place of the hash, it makes the next round of each pod write all addresses.
_OUTDATED = "outdated"


class Scope(Enum):
    """What a round reads."""

    CHANGES = auto()
    EVERYTHING = auto()


class ClusterIpSync(Sync[Scope]):
    """Follows the Services in `namespaces`. `kinds` are those of `Entry`, and `mark` is the Meta of the stack's."""

    audit_seconds = 10
    rest_seconds = 0.5

    def __init__(
        self,
        pod: Pod,
        pods: Watch[Pods],
        namespaces: Sequence[str],
        kinds: Sequence[str],
        mark: Mapping[str, str],
        domain: str,
    ) -> None:
        super().__init__()
        self._consul, self._pods, self._namespaces, self._kinds, self._mark = pod.consul, pods, namespaces, kinds, mark
        self._domain = domain
        self.services = Watch(pod.kubernetes, SERVICES, namespaces, read_service)
        self.slices = Watch(pod.kubernetes, SLICES, namespaces, read_slice)
        self.services.feed(self, lambda _name, _old, _new: [Scope.CHANGES])
        self.slices.feed(self, lambda _name, _old, _new: [Scope.CHANGES])
        self.latest: MeshState | None = None
        """What the last round has seen."""
        self._proxies: dict[str, list[Proxy]] = {}
        self._entries: list[Entry] = []
        self._sent: dict[str, Assignment] = {}
        """What this pod has written. Consul cannot list the addresses."""
        self._doubtful: set[tuple[str, tuple[str, ...]]] = set()
        """Its writes that no check-and-set and no later round has confirmed. They may have undone the other pod's."""
        self._published = ""
        """What the last round has left in proxy-defaults, if it has ended well."""

    def audit(self) -> list[Scope]:
        """Ask for a round that reads everything."""
        return [Scope.EVERYTHING]

    def reconcile(self, keys: Sequence[Scope]) -> Sequence[Scope]:
        """Use the caches to learn whether an address has changed. Before a write, read everything."""
        if Scope.EVERYTHING not in keys:
            self._proxies |= self._read_proxies(self._changed_nodes())
            if fingerprint(self._assignments(self.services.cached(), self.slices.cached())) == self._published:
                return keys
        # This comes first, so that its check-and-set fails if the other pod has written something newer.
        defaults, self._published = self._read_defaults(), ""
        self._proxies = self._read_proxies(each["Node"] for each in self._consul.read(f"catalog/nodes?{OWN_NODES}"))
        entries = (each for kind in self._kinds for each in self._consul.read(f"config/{kind}"))
        self._entries = [*map(read_entry, [defaults, *entries])]
        services, slices = dict[Name, Service](), dict[Name, Slice]()
        for namespace in self._namespaces:
            services |= self.services.current(namespace)
            slices |= self.slices.current(namespace)
        if self._proxies:
            self._publish(self._assignments(services, slices), defaults)
        return keys

    def _read_defaults(self) -> Json:
        new = {"Kind": "proxy-defaults", "Name": "global", "Meta": self._mark}
        return next(iter(self._consul.read("config/proxy-defaults")), new)

    def _changed_nodes(self) -> set[str]:
        """Return the nodes that have a pod without a known proxy, or the reverse."""
        pods = merged(each for name, each in self._pods.cached().items() if name.namespace in self._namespaces)
        return {key.node for key in pods.keys() ^ {proxy.key for own in self._proxies.values() for proxy in own}}

    def _read_proxies(self, nodes: Iterable[str]) -> dict[str, list[Proxy]]:
        return {node: read_proxies(node, self._consul.read(node_path(node))) for node in nodes}

    def _assignments(self, services: Mapping[Name, Service], slices: Mapping[Name, Slice]) -> dict[str, Assignment]:
        ordered = dict(sorted(services.items(), key=lambda each: self._namespaces.index(each[0].namespace)))
        proxies = [proxy for node in sorted(self._proxies) for proxy in self._proxies[node]]
        state = MeshState(proxies, self._entries, ordered, slices, self._domain)
        found = assignments(state, destinations(state))
        self.latest = state
        return found

    def _publish(self, wanted: dict[str, Assignment], defaults: Json) -> None:
        """Write the addresses, and then their hash into proxy-defaults, so that running Envoys get them."""
        meta = dict[str, str](defaults.get("Meta") or ())
        old, new = meta.get(_HASH_META), fingerprint(wanted)
        # With an unknown hash, Consul may have other addresses, as after a restore.
        known = self._sent if old in (new, fingerprint(self._sent)) else {}
        self._sent = {name: each for name, each in wanted.items() if known.get(name) == each}
        missing = sorted(wanted.items() - self._sent.items())
        # This stands in for the check-and-set that Consul lacks for addresses.
        if missing and self._read_defaults() != defaults:
            raise OvertakenError
        for name, assignment in missing:
            self._doubtful.add((name, assignment.addresses))
            self._consul.write("internal/service-virtual-ip", request_body(name, assignment))
            self._sent[name] = assignment
        # Envoys may have got an outdated address from this pod, so the entry must change even if its hash is right.
        if old == new and any(wanted.get(name, Assignment(0, ())).addresses != sent for name, sent in self._doubtful):
            new = _OUTDATED
        if old != new:
            entry = defaults | {"Meta": meta | {_HASH_META: new}}
            self._consul.check_and_set("PUT", "config", defaults.get("ModifyIndex", 0), entry)
        if old != new or not missing:
            self._doubtful = set()
        self._published = new
