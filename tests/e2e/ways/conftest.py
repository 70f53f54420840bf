"""One stack with three servers, which each test leaves as it was. It begins as the committed stack dev."""

import pytest

from tests.support.clones import cloned
from tests.support.consul import Consul
from tests.support.settings import E2E_DEVELOPMENT
from tests.support.ways import project_with, save_plan


@pytest.fixture(scope="package")
def clone(cluster, tmp_path_factory):
    """Return a new clone after the README's `pulumi up --stack dev`."""
    clone = cloned(tmp_path_factory.mktemp("dev"), cluster.kubeconfig)
    clone.pulumi("stack", "init")
    clone.pulumi("up", "--yes")
    return clone


@pytest.fixture(scope="package")
def stack(clone, tmp_path_factory):
    folder = tmp_path_factory.mktemp("ways")
    stack = clone.as_stack(folder / "stack", project_with(folder / "project"))
    more = {key: E2E_DEVELOPMENT[key] for key in ("storageNodes", "serviceTokens")}
    stack.configure(stack.settings | more | {"clientReplicas": 1})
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
