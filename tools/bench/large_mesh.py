"""Faults with simulated pods in the mesh, while real pods call each other: docs/reference/benchmarks.md."""

import json
import time
from collections.abc import Callable, Generator, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from threading import Event
from typing import NamedTuple
from urllib.parse import quote

from rich.console import Console

from tests.support.consul import Consul, wait_for
from tests.support.faults import Scene
from tests.support.mesh import STORES, caller_and_stores, counted_calls, roll_out
from tests.support.mesh_changes import callers_server, make_leader
from tests.support.pods import running
from tools.bench.capacity import production, roll, sizes
from tools.bench.figures import Figure
from tools.bench.simulated_pods import RECONNECT_SECONDS
from tools.bench.simulation import Simulation, simulation
from tools.bench.write_gaps import uptime, writing
from tools.devcluster import faults
from tools.devcluster.local_kubernetes import LocalKubernetes

_PODS, _MORE_PODS, _MOST_ROUNDS = 1000, (2000, 4000, 8000), 3
_SYNC = "consul-mesh-sync"

# Longer than gossip needs to find an agent dead.
_AWAY_SECONDS = 35

_SETTINGS = {
    "envoyReconnectSeconds": RECONNECT_SECONDS,
    # All simulated pods have one address.
    "clientConfig": {"limits": {"http_max_conns_per_client": 10_000}},
}


class _Result(NamedTuple):
    absent: int
    restarted: int
    failed_calls: int
    calls: int
    streams: int
    incomplete: int
    stale_seconds: float
    gap_seconds: float


def measure(folder: Path, cluster: LocalKubernetes, rounds: int, console: Console) -> Iterator[Figure]:
    """Cause each fault without and with simulated pods. Then add pods until the loss of a server misses an aim."""
    with (
        production(folder, cluster, **_SETTINGS) as (stack, consul, mesh),
        faults.pods_preferred(cluster),
        caller_and_stores(mesh),
        simulation(cluster, consul, mesh) as settle,
        writing(consul, mesh, stack.outputs()["caCertificate"]) as longest_gap,
    ):
        faults.prefer_enforcers(cluster)
        cluster.fleet.control_plane.cgroup.prefer(1)
        grace = {"spec": {"template": {"spec": {"terminationGracePeriodSeconds": 60}}}}
        mesh.kubectl("patch", "deployment", *STORES.values(), "--patch", json.dumps(grace))
        roll_out(mesh)

        def run(fault: str, count: int) -> _Result:
            make_leader(consul, callers_server(consul))
            result = _run(_FAULTS[fault], Scene.now(cluster, stack, consul), mesh, settle, longest_gap, count)
            console.print(f"{count} in the mesh, {fault}: {result}", soft_wrap=True)
            return result

        results: dict[tuple[str, int], list[_Result]] = {}
        for count in (0, _PODS):
            settle(count)
            yield from sizes(consul, f"{count} in the mesh")
            for fault in [*_FAULTS] * min(rounds, _MOST_ROUNDS):
                results.setdefault((fault, count), []).append(run(fault, count))
        for fault in _FAULTS:
            yield from _figures(f"{_PODS} in the mesh, {fault}", results[fault, _PODS], results[fault, 0])
        fault = "loss of a server"
        for count in _MORE_PODS:
            try:
                settle(count)
                yield from sizes(consul, f"{count} in the mesh")
                figures = _figures(f"{count} in the mesh, {fault}", [run(fault, count)], results[fault, 0])
            except (TimeoutError, AssertionError) as error:
                console.print(f"{count} in the mesh: the cluster does not recover. {error}")
                return
            yield from figures
            if any(figure.missed for figure in figures):
                return


def _figures(what: str, results: list[_Result], unloaded: list[_Result]) -> list[Figure]:
    """Return the worst of the runs, and the medians of the gaps."""
    worst = _Result(*map(max, zip(*results, strict=True)))
    gaps, others = ([each.gap_seconds for each in runs] for runs in (results, unloaded))
    return [
        Figure(f"{what}: instances that were absent", aim="≤ 0", unit="", samples=[worst.absent]),
        Figure(f"{what}: restarted agents", aim="≤ 0", unit="", samples=[worst.restarted]),
        Figure(f"{what}: failed requests", aim="≤ 0", unit="", samples=[worst.failed_calls]),
        Figure(f"{what}: new streams", unit="", samples=[worst.streams]),
        Figure(f"{what}: incomplete streams", aim="≤ 0", unit="", samples=[worst.incomplete]),
        Figure(f"{what}: longest time without a stream", aim="≤ 30 s", samples=[worst.stale_seconds]),
        Figure(f"{what}: write gap", "no simulated pods", "≤ 2", samples=gaps, other=others),
    ]


def _run(
    fault: Callable[[Scene], None],
    scene: Scene,
    mesh: Consul,
    settle: Simulation,
    longest_gap: Callable[[float], float],
    count: int,
) -> _Result:
    consul = scene.consul
    settle(count)
    wait_for("healthy instances", lambda: len(_healthy(consul)) == count)
    healthy, starts = _healthy(consul), _restarts(consul)
    with counted_calls(mesh) as answers:
        with _rollouts(mesh):
            began = uptime()
            fault(scene)
        consul.wait_healthy(seconds=300)
        consul.kubectl("rollout", "status", f"deployment/{_SYNC}")
        streams = settle(count)
    failed = sum(calls for answer, calls in answers.items() if not answer.endswith(" 200"))
    return _Result(
        *(len(healthy - _healthy(consul)), len(_restarts(consul) - starts), failed, answers.total()),
        *(streams.opened, streams.incomplete, streams.longest_seconds, longest_gap(began)),
    )


def _healthy(consul: Consul) -> set[tuple[str, int]]:
    """Return the healthy simulated proxies, each with an index that any absence would change."""
    own = quote('ServiceID matches "^simulated-.*-proxy$"')
    return {(each["ServiceID"], each["ModifyIndex"]) for each in consul.api(f"health/state/passing?filter={own}")}


def _restarts(consul: Consul) -> set[tuple[str, int]]:
    """Return the pods whose container has started again, with the count. Events also cover pods that are gone."""
    events = consul.objects("events", "--field-selector=reason=Started")
    return {(each["involvedObject"]["uid"], each["count"]) for each in events if each.get("count", 1) > 1}


@contextmanager
def _rollouts(mesh: Consul) -> Generator[None]:
    """Replace the real pods again and again. The block begins when the first of them stops."""
    done = Event()

    def repeat() -> None:
        while not done.is_set():
            roll_out(mesh)

    with ThreadPoolExecutor() as pool:
        rollouts = pool.submit(repeat)
        try:
            wait_for("pod that stops", lambda: "Terminating" in mesh.kubectl("get", "pods"))
            yield
        finally:
            done.set()
        rollouts.result()


def _lose(scene: Scene, pod: str) -> None:
    """Freeze a pod and delete it by force. A quota blocks its replacement."""
    consul, spec = scene.consul, {"hard": {"pods": "0"}}
    with running(consul, {"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": "lost"}, "spec": spec}):
        faults.freeze(scene.cluster, consul.namespace, pod)
        consul.kubectl("delete", "pod", pod, "--force", "--grace-period=0")
        time.sleep(_AWAY_SECONDS)
    # The controllers would wait for their next retry.
    consul.kubectl("annotate", "statefulsets,replicasets", "--all", "--overwrite", f"woken={time.time()}")


def _lose_sync(scene: Scene) -> None:
    _lose(scene, scene.consul.objects("pods", f"--selector=app.kubernetes.io/name={_SYNC}")[0]["metadata"]["name"])


_FAULTS: dict[str, Callable[[Scene], None]] = {
    "loss of a server": lambda scene: _lose(scene, scene.leader),
    "loss of a client": lambda scene: _lose(scene, "consul-client-0"),
    "loss of a sync's pod": _lose_sync,
    "rolling update": lambda scene: roll(scene.stack, scene.consul),
}
