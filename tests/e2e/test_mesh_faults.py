"""No call in the mesh fails during a fault or a change, and Envoy still gets updates: docs/reference/faults.md."""

import json
import re
import time
from collections import Counter
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.support.applications import instances
from tests.support.consul import Consul, server_names, wait_for
from tests.support.faults import Scene, killed
from tests.support.mesh import (
    STORES,
    caller_and_stores,
    entries_of,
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
    clients_restarted,
    each_killed_as_leader,
    mesh_ca_rotated,
    rotated,
)
from tests.support.operations import consul_cluster
from tests.support.settings import E2E_DEVELOPMENT
from tests.support.stack import Stack
from tools import toolchain
from tools.devcluster import faults
from tools.devcluster.local_kubernetes import LocalKubernetes
from tools.toolchain.parts import PREVIOUS_CONSUL_VERSION

NAMESPACE = "mesh-faults"

# Prints the status of each call.
CALLS_FOR_40_SECONDS = """
    curl --silent --rate 10/s --max-time 10 --write-out '%{stderr}%{http_code}\\n' \
        '127.0.0.1:5432/health?[1-400]' 2>&1 >/dev/null || true
"""


@pytest.fixture(scope="module")
def mesh(cluster: LocalKubernetes) -> Consul:
    return prepare(cluster)


@pytest.fixture(scope="module")
def meshed(
    request: pytest.FixtureRequest, cluster: LocalKubernetes, mesh: Consul, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[Stack]:
    """Yield a stack of its own, while `caller` and its stores run."""
    stack = Stack(tmp_path_factory.mktemp("mesh"), kubeconfig=cluster.kubeconfig)
    settings = {key: E2E_DEVELOPMENT[key] for key in ("environment", "storageNodes")}
    settings |= {"namespace": NAMESPACE}
    if any(item.name == "test_no_call_fails[upgrade of Consul]" for item in request.session.items):
        cluster.load_image(toolchain.consul_image("consul-previous-image"))
        settings["image"] = f"hashicorp/consul:{PREVIOUS_CONSUL_VERSION}"
    stack.configure(with_mesh(settings))
    with stack.updated(NAMESPACE), caller_and_stores(mesh):
        yield stack


def consul_of(stack: Stack) -> Consul:
    """Return the cluster with its current token, which a rotation replaces."""
    return Consul(stack.kubeconfig, NAMESPACE, stack.outputs()["managementToken"])


def wait_for_stores(consul: Consul) -> None:
    wait_for("two of each store", lambda: all(len(healthy_proxies(consul, store)) == 2 for store in STORES.values()))


def frozen(scene: Scene, pod: str, seconds: int = 0) -> None:
    """Freeze a pod, wait so long, and replace the stores while it is frozen."""
    faults.freeze(scene.cluster, NAMESPACE, pod)
    try:
        time.sleep(seconds)
        roll_out(Consul(scene.cluster.kubeconfig, "mesh"))
    finally:
        # The liveness probe may have ended the container.
        scene.consul.kubectl("delete", "pod", pod, "--grace-period=1")


def sync_frozen(scene: Scene) -> None:
    pods = scene.consul.objects("pods", "--selector=app.kubernetes.io/name=consul-mesh-sync")
    frozen(scene, pods[0]["metadata"]["name"])


def sidecar_killed(cluster: LocalKubernetes, pod: str, prefix: str) -> None:
    """Kill the sidecar whose name begins with `prefix`, and wait until its pod is ready again."""
    mesh = Consul(cluster.kubeconfig, "mesh")

    def status() -> dict[str, Any]:
        (found,) = mesh.objects("pods", f"--field-selector=metadata.name={pod}")
        return next(each for each in found["status"]["initContainerStatuses"] if each["name"].startswith(prefix))

    before = status()
    faults.kill(cluster, mesh.namespace, pod, before["name"])
    wait_for("restart", lambda: (after := status())["restartCount"] > before["restartCount"] and after["ready"])
    mesh.kubectl("wait", "--for=condition=Ready", f"pod/{pod}")


def registration_killed(scene: Scene) -> None:
    for pod in ("caller", healthy_proxies(scene.consul, "store")[0]):
        sidecar_killed(scene.cluster, pod, "consul-register")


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


def upgraded(scene: Scene) -> None:
    assert scene.settings["image"] != toolchain.CONSUL_IMAGE
    scene.update(image=toolchain.CONSUL_IMAGE)


FAULTS: dict[str, Callable[[Scene], object]] = {
    "client killed": lambda scene: killed(scene, "consul-client-0"),
    "client frozen": lambda scene: frozen(scene, "consul-client-0"),
    "caller's server frozen": lambda scene: frozen(scene, callers_server(scene.consul), 30),
    "pod of the mesh sync frozen": sync_frozen,
    "sidecars that register killed": registration_killed,
    "each client restarted": clients_restarted,
    "each server killed as the leader": each_killed_as_leader,
}
CHANGES: dict[str, Callable[[Scene], object]] = {
    "upgrade of Consul": upgraded,
    "rotation of the certificates": rotated("certificates"),
    "rotation of the gossip key": rotated("gossip"),
    "rotation of the tokens": rotated("tokens"),
    "rotation of the CA": rotated("ca"),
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


@pytest.mark.area("mesh-changes")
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
        sidecar_killed(cluster, pod, "consul-envoy")
    wait_for_stores(consul)
    wait_for("answer", lambda: mesh.run("caller", "curl", "--silent", "127.0.0.1:5432/health"))
    with no_call_fails(mesh):
        roll_out(mesh)


def test_with_the_manuals_entry_a_lost_node_costs_few_calls(
    cluster: LocalKubernetes, meshed: Stack, mesh: Consul
) -> None:
    consul = consul_of(meshed)
    (entry,) = entries_of("mesh.md")
    entries = [*meshed.settings["configEntries"], entry | {"Name": "caller"}]
    Scene.now(cluster, meshed, consul).update(configEntries=entries)
    (own,), stores = (
        [each["spec"]["nodeName"] for each in mesh.objects("pods", f"--selector=app={app}")]
        for app in ("caller", "store")
    )
    node = next(each for each in stores if each != own)
    faults.cut(cluster, node)
    try:
        answers = Counter(mesh.run("caller", "sh", "-c", CALLS_FOR_40_SECONDS).split())
        # Whether a request fails depends on when Consul notices the loss, so look at the node itself.
        assert "NotReady" in consul.kubectl("get", "node", node)
    finally:
        faults.heal(cluster, node)
    consul.wait_healthy(seconds=180)
    print(answers)
    # Envoy tries the instance again after 30 s.
    assert answers.total() - answers["200"] <= 4 < answers["200"]


@pytest.mark.area("mesh-changes")
def test_no_call_fails_with_the_clients_of_a_daemon_set(cluster: LocalKubernetes, meshed: Stack, mesh: Consul) -> None:
    consul = consul_of(meshed)
    mesh.kubectl("rollout", "status", "deployments")
    wait_for_stores(consul)
    with no_call_fails(mesh):
        Scene.now(cluster, meshed, consul).update(clientKind="DaemonSet")
        clients_restarted(Scene.now(cluster, meshed, consul))
        roll_out(mesh)
