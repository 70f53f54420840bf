"""A stack with three servers and one client, and a small one for the tests that restart every agent several times."""

import pytest

from tests.support.consul import Consul
from tests.support.fixtures import cluster
from tests.support.local_kubernetes import created_stack
from tests.support.settings import E2E_DEVELOPMENT
from tests.support.stack import Stack
from tests.support.ways import project_with


@pytest.fixture(scope="package")
def stack(cluster, tmp_path_factory):
    folder = tmp_path_factory.mktemp("ways")
    stack = Stack(folder / "stack", "dev", cluster.kubeconfig, project_with(folder / "project"))
    keys = ("environment", "storageNodes", "serviceTokens", "ingressEnabled", "ingressHost", "ingressNamespace")
    stack.configure({key: E2E_DEVELOPMENT[key] for key in keys} | {"clientReplicas": 1})
    stack.up()
    return stack


@pytest.fixture
def consul(cluster, stack):
    consul = Consul(cluster.kubeconfig, stack.outputs()["namespace"], stack.outputs()["managementToken"])
    consul.wait_healthy(clients=1)
    return consul


@pytest.fixture
def changed(stack):
    """Return settings with which an update that succeeds deletes objects and a token, and creates another token."""
    return stack.settings | {"clientReplicas": 0, "ingressEnabled": False, "serviceTokens": ["shop"]}


@pytest.fixture(scope="package")
def small(cluster, tmp_path_factory):
    """Return a stack with one server and one client."""
    place = {"namespace": "small", "ingressHost": "small.localhost", "storageNodes": ["node-1"]}
    return created_stack(
        cluster,
        tmp_path_factory.mktemp("small"),
        E2E_DEVELOPMENT | place | {"serverReplicas": 1, "clientReplicas": 1, "clientNamespaces": []},
    )
