"""A stack of format 7, with a mesh and a gateway, that is upgraded under load and then rotates its keys.

The files run in the order of their numbers, and no change is undone. The first file has a small stack of its own.
"""

from pathlib import Path
from typing import Any, NamedTuple

import pytest

from tests.full.change.observers import nothing_is_lost
from tests.support.applications import on_every_node
from tests.support.consul import Consul
from tests.support.fixtures import cluster, consul
from tests.support.mesh import caller_and_stores, prepare, with_mesh
from tests.support.operations import consul_cluster
from tests.support.pods import restricted_namespace
from tests.support.releases import FORMATS, extracted
from tests.support.settings import E2E_DEVELOPMENT, E2E_NAMESPACE, REGISTERING, SNAPSHOTS_ON_CLAIM, snapshot_claim
from tests.support.stack import PROJECT_DIR, Stack
from tools import toolchain
from tools.devcluster import loaded_images
from tools.devcluster.faults import prefer_enforcers
from tools.toolchain.parts import PREVIOUS_CONSUL_VERSION

# The version of format 7 must know each of these settings.
SETTINGS = with_mesh(E2E_DEVELOPMENT | REGISTERING) | {
    "image": f"hashicorp/consul:{PREVIOUS_CONSUL_VERSION}",
    "apiGateways": {"door": {"listeners": [{"port": 80, "routes": [{"service": "http-store"}]}]}},
}


class Upgrade(NamedTuple):
    """What the stack had before its upgrade, and the most servers that were not ready at a time."""

    urns: set[str]
    outputs: dict[str, Any]
    lasting_objects: set[str]
    servers: dict[str, str]
    snapshot: Path
    most_servers_missing: int


@pytest.fixture(scope="package")
def old_stack(cluster, tmp_path_factory):
    """Return the stack as the version of format 7 creates it, with the previous version of Consul."""
    cluster.add_provisioner()
    # With so many pods, new connections would wait for seconds on a slow machine.
    prefer_enforcers(cluster)
    cluster.load_image(toolchain.consul_image("consul-previous-image"))
    prepare(cluster)
    folder = tmp_path_factory.mktemp("change")
    release = extracted(FORMATS[7], folder / "release")
    stack = Stack(folder, E2E_NAMESPACE, cluster.kubeconfig, project=release)
    stack.configure(SETTINGS | {"ingressPort": cluster.https_port})
    stack.up()
    return stack


@pytest.fixture(scope="package")
def apps(old_stack):
    """Yield a namespace with an instance of `app` on each node. Its pods keep the sidecars of format 7."""
    namespace = restricted_namespace(old_stack.kubeconfig, "apps")
    with on_every_node(namespace):
        yield namespace


@pytest.fixture(scope="package")
def mesh(old_stack):
    """Yield a namespace in which `caller` can call two stores through the mesh."""
    namespace = Consul(old_stack.kubeconfig, "mesh")
    with caller_and_stores(namespace, replicas=1):
        yield namespace


@pytest.fixture(scope="package")
def upgrade(cluster, old_stack, apps, mesh):
    """Update the stack under load to this checkout and its version of Consul; return what happened."""
    outputs, snapshot = old_stack.outputs(), old_stack.folder / "previous.snap"
    running = Consul(cluster.kubeconfig, E2E_NAMESPACE, outputs["managementToken"])
    running.consul("kv", "put", "previous/version", "kept")
    consul_cluster(old_stack, "snapshot", old_stack.name, snapshot)
    urns, objects, servers = old_stack.urns(), running.lasting_objects(), running.uids("server")
    # Snapshots begin with this update, because their claim needs the namespace.
    cluster.add_image(loaded_images.RESTIC)
    cluster.kubectl.apply([snapshot_claim(E2E_NAMESPACE)])
    old_stack.project = PROJECT_DIR
    old_stack.configure(old_stack.settings | SNAPSHOTS_ON_CLAIM | {"image": toolchain.CONSUL_IMAGE})
    with nothing_is_lost(old_stack, running, apps, mesh), running.watched("server", 3) as missing:
        old_stack.up()
    return Upgrade(urns, outputs, objects, servers, snapshot, max(missing))


@pytest.fixture(scope="package")
def stack(old_stack, upgrade):
    """Return the stack after its upgrade."""
    return old_stack
