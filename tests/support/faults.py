"""Faults that hit the server that leads, or all servers: FAULTS."""

import json
import time
from collections.abc import Callable, Generator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any, Self

from tests.support.consul import Consul, ready, server_names, wait_for
from tests.support.stack import Stack
from tools.devcluster import faults
from tools.devcluster.local_kubernetes import LocalKubernetes

# Raft's messages: runFollower and runCandidate in hashicorp/raft's raft.go.
_LEADER_MISSED, _ELECTED = "heartbeat timeout reached", "election won"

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


def check_hand_over(scene: Scene, stop: Callable[[Scene], object]) -> None:
    """Stop the leader, and check that it transfers leadership: its successor does not wait for a timeout."""
    consul = scene.consul
    # Without a hand-over, the stopped leader can be back in time to win. It comes last: it may have no log for a while.
    servers = [*server_names(3) - {scene.leader}, scene.leader]
    known = {server: consul.kubectl("logs", server) for server in servers}

    def log_until_election() -> str:
        logs = (consul.kubectl("logs", server).removeprefix(known[server]) for server in servers)
        return next((log.partition(_ELECTED)[0] + _ELECTED for log in logs if _ELECTED in log), "")

    stop(scene)
    log = wait_for("a new leader", log_until_election)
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


def deleted(scene: Scene) -> None:
    scene.consul.kubectl("delete", "pod", scene.leader, "--wait=false")


def deleted_by_force(scene: Scene) -> None:
    scene.consul.kubectl("delete", "pod", scene.leader, "--wait=false", "--force", "--grace-period=0")


def all_deleted(scene: Scene) -> None:
    scene.consul.kubectl("delete", "pod", *ready_servers(scene.consul), "--wait=false")


# Each of these can also happen while servers restart: `make soak` causes them during changes.
FAULTS: dict[str, Callable[[Scene], object]] = {
    "leader deleted gracefully": deleted,
    "leader deleted by force": deleted_by_force,
    "leader killed": killed,
    "leader out of memory": lambda scene: faults.exhaust_memory(*scene.pod),
    "leader frozen for 15 s": frozen,
    "leader's node cut off for 25 s": cut_off,
    "20 % packet loss at the leader's node for 20 s": lossy,
    "leader's node powered off": powered_off,
    "all servers killed": lambda scene: killed(scene, *ready_servers(scene.consul)),
    "all servers deleted": all_deleted,
    "every node powered off": every_node_powered_off,
}
