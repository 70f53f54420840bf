"""No call in the mesh fails during a fault or a change, and Envoy still gets updates: docs/reference/faults.md."""

import json
import re
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.support.applications import instances
from tests.support.consul import Consul, server_names, wait_for
from tests.support.faults import Scene
from tests.support.mesh import (
    STORES,
    caller_and_stores,
    envoy_metrics,
    healthy_proxies,
    no_call_fails,
    prepare,
    roll_out,
    wait_for_answers,
    with_mesh,
)
from tests.support.mesh_changes import (
    callers_server,
    each_killed_as_leader,
    mesh_ca_rotated,
)
from tests.support.operations import consul_cluster
from tests.support.settings import E2E_DEVELOPMENT
from tests.support.stack import Stack
from tools.devcluster import faults
from tools.devcluster.local_kubernetes import LocalKubernetes

NAMESPACE = "mesh-faults"


@pytest.fixture(scope="module")
def mesh(cluster: LocalKubernetes) -> Consul:
    return prepare(cluster)


@pytest.fixture(scope="module")
def meshed(cluster: LocalKubernetes, mesh: Consul, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Stack]:
    """Yield a stack of its own, while `caller` and its stores run."""
    stack = Stack(tmp_path_factory.mktemp("mesh"), kubeconfig=cluster.kubeconfig)
    settings = {key: E2E_DEVELOPMENT[key] for key in ("environment", "storageNodes")}
    settings |= {"namespace": NAMESPACE}
    stack.configure(with_mesh(settings))
    with stack.updated(NAMESPACE), caller_and_stores(mesh):
        yield stack


def consul_of(stack: Stack) -> Consul:
    return Consul(stack.kubeconfig, NAMESPACE, stack.outputs()["managementToken"])


def wait_for_stores(consul: Consul) -> None:
    wait_for("two of each store", lambda: all(len(healthy_proxies(consul, store)) == 2 for store in STORES.values()))


def callers_server_frozen(scene: Scene) -> None:
    """Freeze the server that configures the caller's Envoy, and replace the stores 30 s later."""
    pod = callers_server(scene.consul)
    faults.freeze(scene.cluster, NAMESPACE, pod)
    try:
        time.sleep(30)
        roll_out(Consul(scene.cluster.kubeconfig, "mesh"))
    finally:
        # The liveness probe may have ended the container.
        scene.consul.kubectl("delete", "pod", pod, "--grace-period=1")


def envoy_killed(cluster: LocalKubernetes, pod: str) -> None:
    """Kill a pod's Envoy, and wait until the pod is ready again."""
    mesh = Consul(cluster.kubeconfig, "mesh")

    def status() -> dict[str, Any]:
        (found,) = mesh.objects("pods", f"--field-selector=metadata.name={pod}")
        return next(
            each for each in found["status"]["initContainerStatuses"] if each["name"].startswith("consul-envoy")
        )

    before = status()
    faults.kill(cluster, mesh.namespace, pod, before["name"])
    wait_for("restart", lambda: (after := status())["restartCount"] > before["restartCount"] and after["ready"])
    mesh.kubectl("wait", "--for=condition=Ready", f"pod/{pod}")


def restored(scene: Scene) -> None:
    file = Path(scene.stack.folder) / f"{time.time_ns()}.snap"
    consul_cluster(scene.stack, "snapshot", scene.stack.name, file)
    consul_cluster(scene.stack, "restore", scene.stack.name, file, "--yes")


def servers_down(scene: Scene) -> None:
    with scene.consul.cordoned(scene.consul.nodes()):
        scene.consul.kubectl("delete", "pod", *server_names(3), "--force", "--grace-period=0")
        time.sleep(600)
    scene.consul.wait_healthy(seconds=180)
    # Envoy's longest pause between two attempts: docs/how-to/addons/mesh.md.
    time.sleep(10)


FAULTS: dict[str, Callable[[Scene], object]] = {
    "caller's server frozen": callers_server_frozen,
    "each server killed as the leader": each_killed_as_leader,
}
CHANGES: dict[str, Callable[[Scene], object]] = {
    "rotation of the mesh's CA": mesh_ca_rotated,
    "restore of a snapshot": restored,
}
OUTAGES: dict[str, Callable[[Scene], object]] = {"all servers down for ten minutes": servers_down}


@pytest.mark.timeout(1800)  # the servers are down for 600 s
@pytest.mark.parametrize(
    "fault",
    [
        pytest.param(fault, id=name, marks=pytest.mark.area(area))
        for area, table in (("mesh-faults", FAULTS), ("mesh-changes", CHANGES), ("mesh-outage", OUTAGES))
        for name, fault in table.items()
    ],
)
def test_no_call_fails(fault: Callable[[Scene], object], cluster: LocalKubernetes, meshed: Stack, mesh: Consul) -> None:
    with no_call_fails(mesh):
        fault(Scene.now(cluster, meshed, consul_of(meshed)))
        consul_of(meshed).wait_healthy(seconds=180)
        wait_for_stores(consul_of(meshed))
        # An Envoy that gets no updates would go on calling the old pods.
        roll_out(mesh)


def test_after_the_restore_of_an_older_snapshot_no_pod_needs_a_restart(meshed: Stack, mesh: Consul, tmp_path) -> None:
    """The snapshot has other pods, and lacks the tokens of the running ones, and an entry that Envoy knows."""
    consul, astray = consul_of(meshed), {"Kind": "service-resolver", "Name": "store", "Redirect": {"Service": "none"}}
    consul_cluster(meshed, "snapshot", meshed.name, tmp_path / "older.snap")
    roll_out(mesh)
    running = healthy_proxies(consul, "store")
    consul.consul("config", "write", "-", stdin=json.dumps(astray))
    consul_cluster(meshed, "restore", meshed.name, tmp_path / "older.snap", "--yes")
    wait_for("running pods", lambda: healthy_proxies(consul, "store") == running)
    wait_for("end of the dead pods", lambda: len(instances(consul, "store", "")) == 2)
    wait_for_stores(consul)
    wait_for_answers(mesh)
    for pod in running:
        wait_for("stream", lambda pod=pod: re.search("connected_state{.*} 1", envoy_metrics(mesh, pod)))


def test_a_killed_envoy_comes_back(cluster: LocalKubernetes, meshed: Stack, mesh: Consul) -> None:
    consul = consul_of(meshed)
    for pod in ("caller", *healthy_proxies(consul, "store")):
        envoy_killed(cluster, pod)
    wait_for_stores(consul)
    wait_for("answer", lambda: mesh.run("caller", "curl", "--silent", "127.0.0.1:5432/health"))
    with no_call_fails(mesh):
        roll_out(mesh)
