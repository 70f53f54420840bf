"""One small stack with a mesh, on one node. No test undoes its changes."""

import pytest

from tests.support.consul import Consul
from tests.support.local_kubernetes import local_kubernetes
from tests.support.mesh import prepare, with_mesh
from tests.support.stack import Stack


@pytest.fixture(scope="package")
def cluster(tmp_path_factory):
    with local_kubernetes("neighbors", tmp_path_factory.mktemp("devcluster"), nodes=1) as cluster:
        yield cluster


@pytest.fixture(scope="package")
def mesh(cluster):
    return prepare(cluster)


@pytest.fixture(scope="package")
def stack(cluster, mesh, tmp_path_factory):
    stack = Stack(tmp_path_factory.mktemp("new"), "new", cluster.kubeconfig)
    small = {"environment": "development", "storageNodes": ["node-1"], "serverReplicas": 1, "clientReplicas": 1}
    stack.configure(with_mesh(small))
    stack.up()
    return stack


@pytest.fixture
def consul(stack):
    return Consul(stack.kubeconfig, "consul", stack.outputs()["managementToken"])


@pytest.fixture(scope="package")
def pod_network(cluster):
    return str(cluster.fleet.record.network.pods)
