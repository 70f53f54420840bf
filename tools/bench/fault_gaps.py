"""Measure the longest gap between the writes of one client during each fault: docs/reference/faults.md."""

import time
from collections.abc import Callable
from pathlib import Path

from rich.console import Console

from tests.support.consul import Consul
from tests.support.faults import FAULTS, SETTLE_SECONDS, Scene
from tests.support.load import Load
from tests.support.settings import E2E_DEVELOPMENT, E2E_NAMESPACE
from tests.support.stack import Stack
from tools.bench.figures import Figure
from tools.devcluster.local_kubernetes import LocalKubernetes

# Keep "all servers deleted" after "leader killed": it resets the restart count, so Kubernetes does not delay the next
# round's restart by 10 s.
_MEASURED = (
    "leader deleted gracefully",
    "leader deleted by force",
    "leader killed",
    "leader's node cut off for 25 s",
    "all servers deleted",
)


def measure(folder: Path, cluster: LocalKubernetes, rounds: int, console: Console) -> list[Figure]:
    """Cause each fault once in each round. Return the worst gap of each fault, because a median hides rare stalls."""
    causes: dict[str, Callable[[Scene], object]] = {
        "no fault, for 25 s": lambda _: time.sleep(25 - SETTLE_SECONDS),
        **{name: FAULTS[name] for name in _MEASURED},
        "rolling update": _roll,
    }
    gaps: dict[str, list[float]] = {name: [] for name in causes}
    stack = Stack(folder, kubeconfig=cluster.kubeconfig)
    stack.configure(E2E_DEVELOPMENT)
    with stack.updated(E2E_NAMESPACE):
        outputs = stack.outputs()
        consul = Consul(cluster.kubeconfig, E2E_NAMESPACE, outputs["managementToken"])
        for name in [*causes] * rounds:
            with Load(consul, outputs["caCertificate"]) as load:
                causes[name](Scene.now(cluster, stack, consul))
                time.sleep(SETTLE_SECONDS)
                consul.wait_healthy(seconds=180)
            gaps[name].append(load.longest_gap())
            console.print(f"{name}: {gaps[name][-1]:.2f} s")
    return [Figure(f"{name}: longest gap", samples=[max(seconds)]) for name, seconds in gaps.items()]


def _roll(scene: Scene) -> None:
    scene.update(logLevel="info" if scene.settings.get("logLevel") == "warn" else "warn")
