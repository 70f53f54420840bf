"""One stack with three servers, which each test leaves as it was."""

import pytest

from tests.support.consul import Consul
from tests.support.settings import E2E_DEVELOPMENT, E2E_NAMESPACE
from tests.support.stack import Stack
from tests.support.ways import project_with, save_plan


@pytest.fixture(scope="package")
def stack(cluster, tmp_path_factory):
    folder = tmp_path_factory.mktemp("ways")
    stack = Stack(folder / "stack", kubeconfig=cluster.kubeconfig, project=project_with(folder / "project"))
    stack.configure(E2E_DEVELOPMENT | {"clientReplicas": 1, "clientNamespaces": []})
    stack.up()
    save_plan(stack)
    return stack


@pytest.fixture
def consul(stack):
    consul = Consul(stack.kubeconfig, E2E_NAMESPACE, stack.outputs()["managementToken"])
    consul.wait_healthy(clients=1)
    return consul


@pytest.fixture
def changed(stack):
    """Return settings with which an update that succeeds deletes objects and a token, and creates another token."""
    return stack.settings | {"clientReplicas": 0, "ingressEnabled": False, "serviceTokens": ["shop"]}
