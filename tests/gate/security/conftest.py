"""The journey: one Kubernetes, and one stack that ends with every feature on.

The stack begins as one of the last release. The files run in the order of their numbers, and no change is undone.
"""

from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor

import pytest

from tests.support.applications import on_every_node
from tests.support.consul import Consul
from tests.support.journey import EVERYTHING, Upgrade, under_load
from tests.support.local_kubernetes import local_kubernetes
from tests.support.mesh import caller_and_stores, prepare
from tests.support.pods import restricted_namespace
from tests.support.releases import LAST_RELEASE, extracted
from tests.support.settings import E2E_NAMESPACE, SNAPSHOTS_ON_CLAIM, snapshot_claim
from tests.support.stack import PROJECT_DIR, Stack
from tools import toolchain
from tools.devcluster import loaded_images
from tools.devcluster.faults import prefer_enforcers
from tools.devcluster.local_kubernetes import LocalKubernetes
from tools.toolchain.parts import PREVIOUS_CONSUL_VERSION


@pytest.fixture(scope="package")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[LocalKubernetes]:
    with local_kubernetes("journey", tmp_path_factory.mktemp("devcluster")) as cluster:
        cluster.add_provisioner()
        # At its end, the journey has so many pods that new connections would wait for seconds on a slow machine.
        prefer_enforcers(cluster)
        yield cluster


@pytest.fixture(scope="package", autouse=True)
def creation(cluster: LocalKubernetes, tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[Stack, Future[str]]]:
    """Yield the stack and its first update. It mostly waits for pods, so the first tests run beside it."""
    cluster.load_image(toolchain.consul_image("consul-previous-image"))
    prepare(cluster)
    folder = tmp_path_factory.mktemp("journey")
    stack = Stack(folder, E2E_NAMESPACE, cluster.kubeconfig, project=extracted(LAST_RELEASE, folder / "release"))
    image = f"hashicorp/consul:{PREVIOUS_CONSUL_VERSION}"
    stack.configure(EVERYTHING | {"image": image, "ingressPort": cluster.https_port})
    with ThreadPoolExecutor() as pool:
        yield stack, pool.submit(stack.up)


@pytest.fixture(scope="package")
def old_stack(creation: tuple[Stack, Future[str]]) -> Stack:
    """Return the stack as the last release creates it, with the previous version of Consul."""
    stack, update = creation
    update.result()
    return stack


@pytest.fixture(scope="package")
def apps(old_stack: Stack) -> Iterator[Consul]:
    """Yield a namespace with an instance of `app` on each node. Its pods keep the sidecars of the last release."""
    namespace = restricted_namespace(old_stack.kubeconfig, "apps")
    with on_every_node(namespace):
        yield namespace


@pytest.fixture(scope="package")
def mesh(old_stack: Stack) -> Iterator[Consul]:
    """Yield a namespace in which `caller` can call two stores through the mesh."""
    namespace = Consul(old_stack.kubeconfig, "mesh")
    with caller_and_stores(namespace, replicas=1):
        yield namespace


@pytest.fixture(scope="package")
def upgrade(cluster: LocalKubernetes, old_stack: Stack, apps: Consul, mesh: Consul) -> Upgrade:
    """Update the stack under load to this checkout and its version of Consul; return what happened."""
    consul = Consul(cluster.kubeconfig, E2E_NAMESPACE, old_stack.outputs()["managementToken"])
    urns, objects, servers = old_stack.urns(), consul.lasting_objects(), consul.uids("server")
    # Snapshots begin with this update, because their claim needs the namespace.
    cluster.add_image(loaded_images.RESTIC)
    cluster.kubectl.apply([snapshot_claim(E2E_NAMESPACE)])
    old_stack.project = PROJECT_DIR
    old_stack.configure(old_stack.settings | SNAPSHOTS_ON_CLAIM | {"image": toolchain.CONSUL_IMAGE})
    with under_load(old_stack, consul, apps, mesh), consul.watched("server", 3) as missing:
        old_stack.up()
    return Upgrade(urns, objects, servers, max(missing))


@pytest.fixture(scope="package")
def stack(old_stack: Stack, upgrade: Upgrade) -> Stack:
    """Return the stack after its upgrade."""
    return old_stack


@pytest.fixture(scope="module")
def consul(stack: Stack) -> Consul:
    """Return the stack's Consul cluster, healthy at the start of each file."""
    consul = Consul(stack.kubeconfig, E2E_NAMESPACE, stack.outputs()["managementToken"])
    consul.wait_healthy(stack.settings["serverReplicas"])
    return consul
