"""The rounds of the rules sync. Each namespace has its own, so that no team waits for another."""

from collections.abc import Sequence
from dataclasses import dataclass

from ..client import Json, StatusError, SyncError
from ..events import EventWriter
from ..kubernetes import Query, Watch, read_limited
from ..pod import Pod
from ..rounds import Sync
from .checks import Team
from .plan import Change, Marks, Plan, make_plan

# One namespace must not use up the memory of all.
_MOST_BYTES = 4_000_000

_MOST_PASSES = 5

# Consul answers 500 or 403 for a wrong entry, but also for failures of its own, whose messages end with one of these.
_SERVER_FAILURES = (
    # Raft: api.go in hashicorp/raft.
    "node is not the leader",
    "leadership lost while committing log",
    "leadership transfer in progress",
    "raft is already shutdown",
    "timed out enqueuing operation",
    "snapshot restored while committing log",
    # Consul: agent/structs/errors.go and agent/consul/rpc.go.
    "No cluster leader",
    "Raft leader not found in server lookup mapping",
    "Not ready to serve consistent reads",
    "shutdown waiting for leader",
    "Intentions are read only while being upgraded to config entries",
    "ACL not found",
    # The connection from a server to the leader.
    "EOF",
    "i/o deadline reached",
    "i/o timeout",
    "connection reset by peer",
    "broken pipe",
    "use of closed network connection",
    "connection is shut down",
    "connection write timeout",
    "keepalive timeout",
    "session shutdown",
    "stream closed",
)


@dataclass(frozen=True)
class Config:
    """What the rules sync follows."""

    namespaces: Sequence[str]
    selector: str
    """The labels of the ConfigMaps."""
    kinds: Sequence[str]
    services: Sequence[str]
    """NAMESPACE/SERVICE for each service whose entries a team may write."""
    team_mark: str
    stack_mark: str
    callers_need_owners: bool = False
    other_services: Sequence[str] = ()
    """The other entries of serviceLogins."""


def is_refusal(error: StatusError) -> bool:
    """Return whether a write has failed because of its entry."""
    is_failure = "rpc error getting client" in error.reason or error.reason.endswith(_SERVER_FAILURES)
    return error.status == 400 or (error.status in (403, 500) and not is_failure)


class RulesSync(Sync[str]):
    """Copies the entries of one namespace, which is its only key."""

    audit_seconds = 20

    def __init__(self, config: Config, pod: Pod, namespace: str) -> None:
        super().__init__()
        self._pod, self._marks = pod, Marks(config.team_mark, config.stack_mark)
        own = {name for owner, name in (each.split("/") for each in config.services) if owner == namespace}
        callers = {each.split("/")[1] for each in (*config.services, *config.other_services)}
        self._team = Team(namespace, own, (*config.kinds,), callers if config.callers_need_owners else None)
        self._query = Query("api/v1", "configmaps", namespace, config.selector)
        # The cache has only versions, because a namespace may have more data than the pod has memory.
        versions = Query("api/v1", "configmaps", namespace, config.selector, only_metadata=True)
        self.watch = Watch(pod.kubernetes, versions, [namespace], lambda found: found["metadata"]["resourceVersion"])
        self.watch.feed(self, lambda _name, _old, _new: [namespace])
        self._reported: list[Json] = []
        self._events = EventWriter(pod.kubernetes)

    def audit(self) -> list[str]:
        """Ask for a round, which reads everything."""
        return [self._team.namespace]

    def on_intentions(self) -> None:
        """Request a round if a ConfigMap has a refusal: the stack may have handed its intentions over to the team."""
        if any(event["reason"] == "Refused" for event in self._reported):
            self.request(self.audit())

    def reconcile(self, keys: Sequence[str]) -> Sequence[str]:
        """Repeat until Consul refuses all that is left, because one change can make another possible."""
        for _ in range(_MOST_PASSES):
            plan = self._plan()
            refusals = {change.id: reason for change in plan.changes if (reason := self._apply(change))}
            if len(refusals) == len(plan.changes):
                self._report(plan.events(refusals))
                return keys
        raise SyncError("the entries keep changing")

    def _plan(self) -> Plan:
        """Read Consul first, so that the check-and-set fails if the other pod has written something newer."""
        entries = [each for kind in self._team.kinds for each in self._pod.consul.read(f"config/{kind}")]
        config_maps = read_limited(self._pod.kubernetes, self._query, _MOST_BYTES)
        if config_maps is None:
            raise SyncError(f"the labelled ConfigMaps have more than {_MOST_BYTES} bytes")
        return make_plan(config_maps, entries, self._team, self._marks)

    def _apply(self, change: Change) -> str:
        """Make a change. Return Consul's reason if it refuses this entry."""
        method, path = ("PUT", "config") if change.entry else ("DELETE", f"config/{change.id}")
        try:
            self._pod.consul.check_and_set(method, path, change.modify_index, change.entry)
        except StatusError as error:
            if not is_refusal(error):
                raise SyncError(f"{change.id}: {error}") from None
            # The prefix depends on which server has answered.
            return error.reason.removeprefix("rpc error making call: ")[:400] or str(error)
        return ""

    def _report(self, events: list[Json]) -> None:
        self._events.write(events)
        changed, self._reported = events != self._reported, events
        if changed:
            # The intentions may have changed during this round, when no refusal was known.
            self.on_intentions()


def start(config: Config, pod: Pod) -> None:
    """Start the tasks. The pod is ready while Consul answers, so that no namespace can hold up an update."""
    syncs = {namespace: RulesSync(config, pod, namespace) for namespace in config.namespaces}
    for namespace, sync in syncs.items():
        sync.watch.start(pod.tasks, f"Watch of ConfigMaps in {namespace}", decides_readiness=False)
        sync.start(pod.tasks, f"Rules of {namespace}", decides_readiness=False)

    def on_change(_entries: object) -> None:
        for sync in syncs.values():
            sync.on_intentions()

    intentions = pod.consul.blocking_query("config/service-intentions?stale", on_change)
    pod.tasks.add("Watch of intentions").repeat(intentions, every_seconds=1)
