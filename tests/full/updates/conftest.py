"""One stack with three servers and one client, which each test leaves as it was."""

import pytest

from tests.support.consul import Consul
from tests.support.settings import E2E_DEVELOPMENT
from tests.support.stack import Stack
from tests.support.ways import project_with, save_plan


@pytest.fixture(scope="package")
def stack(cluster, tmp_path_factory):
    folder = tmp_path_factory.mktemp("ways")
    stack = Stack(folder / "stack", "dev", cluster.kubeconfig, project_with(folder / "project"))
    keys = ("environment", "storageNodes", "serviceTokens", "ingressEnabled", "ingressHost", "ingressNamespace")
    stack.configure({key: E2E_DEVELOPMENT[key] for key in keys} | {"clientReplicas": 1})
    stack.up()
    save_plan(stack)
    return stack


@pytest.fixture
def consul(stack):
    consul = Consul(stack.kubeconfig, stack.outputs()["namespace"], stack.outputs()["managementToken"])
    consul.wait_healthy(clients=1)
    return consul


@pytest.fixture
def changed(stack):
    """Return settings with which an update that succeeds deletes objects and a token, and creates another token."""
    return stack.settings | {"clientReplicas": 0, "ingressEnabled": False, "serviceTokens": ["shop"]}
