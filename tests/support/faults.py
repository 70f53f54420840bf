"""Faults that hit a server that leads, all servers, or clients, while a load runs: FAULTS."""

import json
import re
import time
import warnings
from collections.abc import Callable, Generator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any, Self

from tests.support.applications import ABSENCE_SECONDS, instances
from tests.support.consul import Consul, client_names, ready, server_names, wait_for
from tests.support.stack import Stack
from tools.devcluster import faults
from tools.devcluster.local_kubernetes import LocalKubernetes

# Write values of half a megabyte, whether or not the servers accept them.
_WRITE_5_MB = """
    unset CONSUL_HTTP_TOKEN_FILE; export CONSUL_HTTP_TOKEN=$(cat)
    head -c 380000 /dev/urandom | base64 -w 0 > /tmp/value
    for n in $(seq 10); do consul kv put large/$n @/tmp/value || true; done
"""

# The sessions that depend on the health of a server which is away for more than 30 s.
_OF_A_DEAD_SERVER = r"consul-\d/(default|ttl)"

# Raft's messages: runFollower, runCandidate and leaderLoop in hashicorp/raft's raft.go.
_LEADER_MISSED, _ELECTED, _TRANSFERRING = "heartbeat timeout reached", "election won", "transfer in progress"

# For a moment after a fault, the cluster still looks healthy.
SETTLE_SECONDS = 5


@dataclass(frozen=True)
class Scene:
    """Where a fault happens; `leader` and `node` are the leading server and its node."""

    cluster: LocalKubernetes
    stack: Stack
    consul: Consul
    settings: dict[str, Any]
    leader: str
    node: str

    @classmethod
    def now(cls, cluster: LocalKubernetes, stack: Stack, consul: Consul) -> Self:
        """Return the scene with the server that leads now."""
        leader = consul.leader()
        return cls(cluster, stack, consul, stack.settings, leader, consul.node(leader))

    @property
    def pod(self) -> tuple[LocalKubernetes, str, str, str]:
        """Return the arguments of the faults that hit the leader's container."""
        return self.cluster, self.consul.namespace, self.leader, "consul"

    @contextmanager
    def stopped(self) -> Generator[None]:
        """Stop the server that was the leader, and start it again after the block."""
        with self.consul.cordoned([self.node]):
            self.consul.kubectl("delete", "pod", self.leader, timeout=200)
            yield
        self.consul.wait_healthy(seconds=180)

    def update(self, **changed: Any) -> None:
        """Update the stack with changed settings."""
        self.stack.configure(self.settings | changed)
        self.stack.up()


@dataclass(frozen=True)
class Fault:
    """A fault. `goal` is the longest gap between two acknowledged writes, in seconds.

    With `hand_over_attempts`, the leader must transfer leadership before it stops: see `check_hand_over`.
    `absence` is how long the catalog may lack an instance; with `hits_node`,
    that on the leader's node does not count. `ends` is a pattern for the locks that may be lost, as AGENT/SESSION.
    `single_goal` replaces `goal` for a single run, if only the median of several runs reaches `goal`.
    With `silences_leader`, calls to the leader get no answer, not even a refusal: see `all_clients_waited`.
    """

    name: str
    goal: float
    cause: Callable[[Scene], object]
    hand_over_attempts: int = 0
    hits_node: bool = False
    absence: float = ABSENCE_SECONDS
    ends: str = ""
    single_goal: float = 0
    silences_leader: bool = False


def all_clients_waited(scene: Scene, seconds: float, except_node: str) -> bool:
    """Return whether each client outside `except_node` has logged a failed call to the leader in the last `seconds`."""
    consul = scene.consul
    address = consul.kubectl("get", f"service/{scene.leader}", "--output=jsonpath={.spec.clusterIP}")
    failure = re.compile(rf"RPC failed to server: .*server={re.escape(address)}:8300")
    clients = [pod["metadata"]["name"] for pod in consul.agents("client") if pod["spec"]["nodeName"] != except_node]
    return all(failure.search(consul.kubectl("logs", name, f"--since={seconds:.0f}s")) for name in clients)


def check_hand_over(scene: Scene, stop: Callable[[Scene], object], attempts: int) -> None:
    """Stop the leader, and check that it transfers leadership: its successor does not wait for a timeout.

    Use a further attempt only if Raft began the transfer and did not finish it. A write through a client shows that.
    """
    consul, clients = scene.consul, sorted(client_names(3))
    # Without a hand-over, the stopped leader can be back in time to win. It comes last: it may have no log for a while.
    servers = [*server_names(3) - {scene.leader}, scene.leader]
    known = {agent: consul.kubectl("logs", agent) for agent in (servers + clients if attempts > 1 else servers)}

    def first_log_with(text: str, agents: list[str]) -> str:
        logs = (consul.kubectl("logs", agent).removeprefix(known[agent]) for agent in agents)
        return next((log.partition(text)[0] + text for log in logs if text in log), "")

    stop(scene)
    log = wait_for("a new leader", lambda: first_log_with(_ELECTED, servers))
    if _LEADER_MISSED in log and attempts > 1 and first_log_with(_TRANSFERRING, clients):
        warnings.warn(f"{scene.leader} began a hand-over and did not finish it; trying again", stacklevel=2)
        consul.wait_healthy()
        check_hand_over(Scene.now(scene.cluster, scene.stack, consul), stop, attempts - 1)
    else:
        assert _LEADER_MISSED not in log, f"{scene.leader} did not hand over:\n{log}"


def frozen(scene: Scene) -> None:
    faults.freeze(*scene.pod)
    try:
        time.sleep(15)
    finally:
        faults.thaw(*scene.pod)


def cut_off(scene: Scene) -> None:
    faults.cut(scene.cluster, scene.node)
    try:
        time.sleep(25)
    finally:
        faults.heal(scene.cluster, scene.node)


def lossy(scene: Scene) -> None:
    faults.lose_packets(scene.cluster, scene.node, 0.2)
    try:
        time.sleep(20)
    finally:
        faults.heal(scene.cluster, scene.node)


def powered_off(scene: Scene) -> None:
    faults.power_off(scene.cluster, scene.node)
    try:
        time.sleep(10)
    finally:
        scene.cluster.up()


def full_disk(scene: Scene) -> None:
    """Leave the leader's disk no space for another file of its log, write until it restarts, and make room again."""
    consul, disk = scene.consul, (scene.cluster, scene.node)

    def restarted() -> bool:
        consul.run("consul-client-0", "sh", "-c", _WRITE_5_MB, stdin=consul.token)
        return consul.restarts("server") == before | {scene.leader: 1}

    with scene.stopped():
        faults.shrink_disk(*disk, spare_mib=100)
    try:
        before = consul.restarts("server")
        consul.lead(scene.leader)
        faults.fill_disk(*disk, free_mib=10)
        wait_for("restart", restarted, seconds=180)
        faults.empty_disk(*disk)
        wait_for("cluster of healthy servers", lambda: all_healthy(consul))
    finally:
        with scene.stopped():
            faults.restore_disk(*disk)


def all_healthy(consul: Consul) -> bool:
    """Return whether autopilot finds all servers healthy, which includes that they take what the leader writes."""
    return json.loads(consul.consul("operator", "autopilot", "state", "-format=json"))["Healthy"]


def every_node_powered_off(scene: Scene) -> None:
    try:
        for node in scene.consul.nodes():
            faults.power_off(scene.cluster, node)
    finally:
        scene.cluster.up()


def killed(scene: Scene, *agents: str) -> None:
    for agent in agents or [scene.leader]:
        faults.kill(scene.cluster, scene.consul.namespace, agent, "consul")


def ready_servers(consul: Consul) -> list[str]:
    """Return the names of the servers that are ready: during a change, others may be restarting."""
    return [pod["metadata"]["name"] for pod in consul.agents("server") if ready(pod)]


def evicted(scene: Scene) -> None:
    """Evict only the leader, as when somebody drains its node."""
    selector = f"--pod-selector=statefulset.kubernetes.io/pod-name={scene.leader}"
    options = (selector, "--delete-emptydir-data", "--timeout=180s")
    with scene.consul.cordoned([scene.node]):
        scene.consul.kubectl("drain", scene.node, *options, timeout=200)


def drained(scene: Scene) -> None:
    options = ("--ignore-daemonsets", "--delete-emptydir-data", "--timeout=180s")
    for node in scene.consul.nodes():
        with scene.consul.cordoned([node]):
            scene.consul.kubectl("drain", node, *options, timeout=200)
        scene.consul.wait_healthy(seconds=180)


def rolled(scene: Scene) -> None:
    # The level of the run before is still set.
    before = scene.stack.settings.get("logLevel", "info")
    scene.update(logLevel="info" if before == "warn" else "warn")


def scaled(*counts: int) -> Callable[[Scene], object]:
    """Return a fault: change the number of servers step by step, and then back to three."""

    def cause(scene: Scene) -> None:
        for count in counts:
            scene.update(serverReplicas=count)
        scene.update()

    return cause


def one_down(action: Callable[[Scene], object]) -> Callable[[Scene], object]:
    """Return a fault: an action while a server that does not lead is down."""

    def cause(scene: Scene) -> None:
        down = min(server_names(3) - {scene.leader})
        with scene.consul.without(down):
            action(scene)

    return cause


def not_scaled_down(scene: Scene) -> None:
    """Have five servers, and try to remove two while one of the three that stay is down."""
    scene.update(serverReplicas=5)
    one_down(lambda scene: refused(scene, serverReplicas=3))(scene)
    scene.consul.wait_healthy(servers=5, seconds=180)
    scene.update()


def refused(scene: Scene, **changed: Any) -> None:
    """Try an update that restarts or removes servers. The pre-flight check refuses it."""
    with scene.stack.configured(scene.settings | changed):
        update = scene.stack.pulumi("up", "--yes", "--skip-preview", check=False)
    assert "Not every server is a healthy voter" in update.stdout


def not_drained(scene: Scene) -> None:
    """Try to drain the leader's node. The PodDisruptionBudget refuses to evict a second server."""
    options = ("--ignore-daemonsets", "--delete-emptydir-data", "--timeout=30s")
    with scene.consul.cordoned([scene.node]):
        said = scene.consul.kubectl("drain", scene.node, *options, check=False)
    assert "violate the pod's disruption budget" in said


def deleted(*arguments: str) -> Callable[[Scene], object]:
    return lambda scene: scene.consul.kubectl("delete", "pod", scene.leader, "--wait=false", *arguments)


def used_client(scene: Scene) -> str:
    """Return a client that has an instance."""
    return instances(scene.consul, "app")[0]["Node"]["Node"]


def client_deleted(*arguments: str) -> Callable[[Scene], object]:
    return lambda scene: scene.consul.kubectl("delete", "pod", used_client(scene), *arguments)


# Raft's transfer may need a new connection, which NetworkPolicies refuse a deleted pod: docs/reference/faults.md.
FORCED_DELETION = Fault("leader deleted by force", 0.5, deleted("--force", "--grace-period=0"), hand_over_attempts=4)

# Faults that can also happen while servers restart: `make soak HOURS=n` causes them during changes.
ANYTIME = [
    Fault("leader deleted in order", 0.5, deleted(), hand_over_attempts=1),
    FORCED_DELETION,
    Fault("leader killed", 2.5, killed),
    Fault("leader out of memory", 2.5, lambda scene: faults.exhaust_memory(*scene.pod)),
    Fault("leader evicted", 0.5, evicted, hand_over_attempts=1),
    Fault("leader frozen for 15 s", 3, frozen, silences_leader=True),
    Fault("leader's node cut off for 25 s", 3, cut_off, hits_node=True, silences_leader=True),
    Fault("20 % loss at the leader's node for 20 s", 3, lossy, hits_node=True),
    Fault("leader's node powered off", 5, powered_off, hits_node=True, silences_leader=True),
    Fault("all servers killed", 6, lambda scene: killed(scene, *ready_servers(scene.consul)), single_goal=10),
    Fault(
        "all servers deleted",
        10,
        lambda scene: scene.consul.kubectl("delete", "pod", *ready_servers(scene.consul), "--wait=false"),
    ),
    Fault("every node powered off", 60, every_node_powered_off, absence=60, ends="consul-client-.*"),
]

CLIENT_FAULTS = [
    Fault("client deleted in order", 0.5, client_deleted()),
    Fault("client deleted by force", 0.5, client_deleted("--force", "--grace-period=0")),
    Fault("client killed", 0.5, lambda scene: killed(scene, used_client(scene))),
]

SCALING = [
    Fault("3→5→3 servers", 1.6, scaled(5)),
    Fault("3→7→5→3 servers", 1.6, scaled(7, 5)),
    Fault(
        "rolling update with a server down",
        2.5,
        one_down(lambda scene: refused(scene, raftMultiplier=2)),
        ends=_OF_A_DEAD_SERVER,
    ),
    Fault("drain with a server down", 2.5, one_down(not_drained), ends=_OF_A_DEAD_SERVER),
    Fault("scale-down with a server down", 2.5, not_scaled_down, ends=_OF_A_DEAD_SERVER),
]

FAULTS = [
    *ANYTIME,
    *CLIENT_FAULTS,
    Fault("leader's disk full", 3, full_disk),
    Fault("each node drained in turn", 0.5, drained),
    Fault("rolling update", 0.5, rolled),
    *SCALING,
]
