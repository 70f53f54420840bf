"""One stack with a mesh, in the namespace that the manual names. It begins with the built-in CA."""

import pytest

from tests.support.consul import Consul
from tests.support.fixtures import cluster
from tests.support.local_kubernetes import created_stack
from tests.support.mesh import caller_and_stores, prepare, wait_for_answers, with_mesh
from tests.support.program_pages import Page

# With two clients, Vault keeps its storage while one restarts.
SETTINGS = {"environment": "development", "storageNodes": ["node-1", "node-2", "node-3"], "clientReplicas": 2}


@pytest.fixture(scope="package")
def mesh(cluster):
    return prepare(cluster)


@pytest.fixture(scope="package")
def stack(cluster, mesh, tmp_path_factory):
    return created_stack(cluster, tmp_path_factory.mktemp("stack"), with_mesh(SETTINGS | Page("vault").settings))


@pytest.fixture
def consul(stack):
    return Consul(stack.kubeconfig, "consul", stack.outputs()["managementToken"])


@pytest.fixture(scope="package", autouse=True)
def applications(stack, mesh):
    with caller_and_stores(mesh, replicas=1):
        wait_for_answers(mesh)
        yield
