"""Fixtures that scenarios share. A scenario's conftest.py imports those that it needs, and defines `stack`.

With the scope `package`, each scenario that imports a fixture gets its own instance.
"""

import pytest

from tests.support.applications import on_every_node
from tests.support.consul import Consul
from tests.support.local_kubernetes import local_kubernetes
from tests.support.pods import IDLE, INSIDE, pod, restricted_namespace, running
from tests.support.settings import E2E_NAMESPACE


@pytest.fixture(scope="package")
def cluster(tmp_path_factory):
    """Yield a local Kubernetes with three nodes and the Consul image."""
    with local_kubernetes("e2e", tmp_path_factory.mktemp("devcluster")) as cluster:
        yield cluster


@pytest.fixture
def consul(stack):
    """Return the stack's Consul cluster, healthy at the start of each test."""
    consul = Consul(stack.kubeconfig, E2E_NAMESPACE, stack.outputs()["managementToken"])
    consul.wait_healthy()
    return consul


@pytest.fixture(scope="module")
def apps(stack):
    """Yield a namespace of the Pod Security level `restricted`, with an instance of the service `app` on each node."""
    namespace = restricted_namespace(stack.kubeconfig, "apps")
    with on_every_node(namespace):
        yield namespace


# One pod for each module, because the tests of some modules delete all pods of the namespace.
@pytest.fixture(scope="module")
def insider(stack):
    """Yield the name of a pod that may call the servers, with the CA certificate in /tls."""
    consul = Consul(stack.kubeconfig, E2E_NAMESPACE)
    tls = {"secret": {"secretName": stack.outputs()["secretName"]}}
    with running(consul, pod("insider", IDLE, labels=INSIDE, volumes={"/tls": tls})):
        yield "insider"
