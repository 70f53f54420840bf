"""No call through the mesh fails during a fault or a change, and Envoy gets updates afterwards: docs/faults.md."""

import json
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from tests.support.applications import instances
from tests.support.consul import Consul, server_names, wait_for
from tests.support.faults import Scene, killed
from tests.support.mesh import caller_and_store, healthy_proxies, no_call_fails, prepare, roll_out, with_mesh
from tests.support.operations import consul_cluster, rotate
from tests.support.settings import E2E_DEVELOPMENT
from tests.support.stack import Stack
from tools import toolchain
from tools.devcluster import faults
from tools.devcluster.local_kubernetes import LocalKubernetes
from tools.toolchain.parts import PREVIOUS_CONSUL_VERSION

pytestmark = pytest.mark.soak

NAMESPACE = "mesh-faults"


@pytest.fixture(scope="module")
def mesh(cluster: LocalKubernetes) -> Consul:
    return prepare(cluster)


@pytest.fixture(scope="module")
def meshed(cluster: LocalKubernetes, mesh: Consul, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Stack]:
    """Yield a stack of its own, with the previous version of Consul, while `caller` and two `store` run."""
    cluster.load_image(toolchain.consul_image("consul-previous-image"))
    stack = Stack(tmp_path_factory.mktemp("mesh"), kubeconfig=cluster.kubeconfig)
    settings = {key: E2E_DEVELOPMENT[key] for key in ("environment", "storageNodes")}
    settings |= {"namespace": NAMESPACE, "image": f"hashicorp/consul:{PREVIOUS_CONSUL_VERSION}"}
    stack.configure(with_mesh(settings, store=["caller"]))
    with stack.updated(NAMESPACE), caller_and_store(mesh):
        yield stack


def callers_clients(scene: Scene) -> list[str]:
    return [each["Node"]["Node"] for each in instances(scene.consul, "caller", "")]


def client_frozen(scene: Scene) -> None:
    """Make the sidecar move while its client keeps Envoy's stream open."""
    (client,) = callers_clients(scene)
    container = (scene.cluster, NAMESPACE, client, "consul")
    faults.freeze(*container)
    try:
        wait_for("another client", lambda: len({*callers_clients(scene)} - {client}) == 1)
    finally:
        faults.thaw(*container)
    services = ("sh", "-c", "sed 's/^/X-Consul-Token: /' | curl --silent --fail -H @- 127.0.0.1:8500/v1/agent/services")
    wait_for(
        "end of the old registration",
        lambda: "caller" not in scene.consul.run(client, *services, stdin=scene.consul.token),
        150,
    )


def clients_restarted(scene: Scene) -> None:
    kind = scene.settings.get("clientKind", "StatefulSet")
    scene.consul.kubectl("rollout", "restart", f"{kind}/consul-client")
    scene.consul.kubectl("rollout", "status", f"{kind}/consul-client", timeout=300)


def rotated(key: str) -> Callable[[Scene], None]:
    def cause(scene: Scene) -> None:
        consul_cluster(scene.stack, *rotate(scene.stack, key))
        scene.stack.read_settings()

    return cause


def mesh_ca_rotated(scene: Scene) -> None:
    """Give Consul's own CA another key, which signs the certificates of the next pods."""
    roots = ("consul-0", "curl", "--silent", "--fail", "127.0.0.1:8500/v1/connect/ca/roots")
    old = json.loads(scene.consul.run(*roots))["ActiveRootID"]
    config = json.loads(scene.consul.consul("connect", "ca", "get-config"))
    config["Config"] |= {"PrivateKeyType": "ec", "PrivateKeyBits": 384}
    command = "CONSUL_HTTP_TOKEN_FILE=/consul/acl/management-token consul connect ca set-config -config-file=/dev/stdin"
    scene.consul.run("consul-0", "sh", "-c", command, stdin=json.dumps(config))
    wait_for("another root", lambda: json.loads(scene.consul.run(*roots))["ActiveRootID"] != old)


def restored(scene: Scene) -> None:
    file = Path(scene.stack.folder) / f"{time.time_ns()}.snap"
    consul_cluster(scene.stack, "snapshot", scene.stack.name, file)
    consul_cluster(scene.stack, "restore", scene.stack.name, file, "--yes")


def servers_away(scene: Scene) -> None:
    with scene.consul.cordoned(scene.consul.nodes()):
        scene.consul.kubectl("delete", "pod", *server_names(3), "--force", "--grace-period=0")
        time.sleep(600)


FAULTS: dict[str, Callable[[Scene], object]] = {
    "upgrade of Consul": lambda scene: scene.update(image=toolchain.CONSUL_IMAGE),
    "caller's client killed": lambda scene: killed(scene, *callers_clients(scene)),
    "caller's client frozen": client_frozen,
    "each client restarted": clients_restarted,
    "leader killed": killed,
    "rotation of the certificates": rotated("certificates"),
    "rotation of the gossip key": rotated("gossip"),
    "rotation of the tokens": rotated("tokens"),
    "rotation of the CA": rotated("ca"),
    "rotation of the mesh's CA": mesh_ca_rotated,
    "restore of a snapshot": restored,
    "all servers away for ten minutes": servers_away,
}


@pytest.mark.parametrize("fault", FAULTS)
def test_no_call_fails(fault: str, cluster: LocalKubernetes, meshed: Stack, mesh: Consul) -> None:
    def consul() -> Consul:
        return Consul(cluster.kubeconfig, NAMESPACE, meshed.outputs()["managementToken"])

    with no_call_fails(mesh):
        FAULTS[fault](Scene.now(cluster, meshed, consul()))
        consul().wait_healthy(seconds=180)
        wait_for("two instances", lambda: len(healthy_proxies(consul(), "store")) == 2)
        # An Envoy that gets no updates would go on calling the old pods.
        roll_out(mesh, "store")


def test_no_call_fails_with_the_clients_of_a_daemon_set(cluster: LocalKubernetes, meshed: Stack, mesh: Consul) -> None:
    consul = Consul(cluster.kubeconfig, NAMESPACE, meshed.outputs()["managementToken"])
    Scene.now(cluster, meshed, consul).update(clientKind="DaemonSet")
    mesh.kubectl("rollout", "status", "deployment/store")
    wait_for("two instances", lambda: len(healthy_proxies(consul, "store")) == 2)
    with no_call_fails(mesh):
        clients_restarted(Scene.now(cluster, meshed, consul))
        roll_out(mesh, "store")
