"""The files run in the order of their numbers, on one stack with a mesh."""

import pytest

from tests.support.consul import Consul
from tests.support.fixtures import cluster, insider
from tests.support.local_kubernetes import created_stack
from tests.support.mesh import caller_and_stores, prepare, with_mesh
from tests.support.settings import E2E_DEVELOPMENT, E2E_NAMESPACE

SETTINGS = with_mesh(E2E_DEVELOPMENT, db=["web", "batch", "report"], web=["edge"]) | {
    "accessTokens": {"vault": {"keys": {"vault/": "write"}}},
    "clusterDns": "coredns",
    "meshAccessLogs": True,
}


@pytest.fixture(scope="package")
def stack(cluster, tmp_path_factory):
    prepare(cluster)
    return created_stack(cluster, tmp_path_factory.mktemp("stack"), SETTINGS | {"ingressPort": cluster.https_port})


@pytest.fixture(scope="package")
def consul(stack):
    consul = Consul(stack.kubeconfig, E2E_NAMESPACE, stack.outputs()["managementToken"])
    consul.wait_healthy()
    return consul


@pytest.fixture(scope="package")
def mesh(stack):
    """Yield a namespace in which `caller` can call two stores through the mesh."""
    namespace = Consul(stack.kubeconfig, "mesh")
    with caller_and_stores(namespace, replicas=1):
        yield namespace
