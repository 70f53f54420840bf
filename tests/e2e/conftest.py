"""A Kubernetes cluster and a stack for the end-to-end tests, separate from those of the user."""

from collections.abc import Callable, Generator, Iterator
from typing import Any

import pytest

from tests.support.applications import on_every_node
from tests.support.calibration import gap_limit, probed
from tests.support.consul import Consul
from tests.support.diagnosis import diagnosis
from tests.support.local_kubernetes import local_kubernetes
from tests.support.peers import Pair
from tests.support.pods import IDLE, INSIDE, pod, restricted_namespace, running
from tests.support.settings import E2E_DEVELOPMENT, E2E_NAMESPACE, E2E_PRODUCTION, REGISTERING
from tests.support.stack import Stack
from tools.devcluster.local_kubernetes import LocalKubernetes


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Function) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Add the state of Kubernetes to the report of a failed test."""
    report = yield
    fixtures = [item.funcargs.get("cluster")]
    if isinstance(pair := item.funcargs.get("pair"), Pair):
        fixtures += [site.cluster for site in pair]
    if report.failed:
        clusters = {each.name: each for each in fixtures if isinstance(each, LocalKubernetes)}
        report.sections += [(f"Kubernetes {name}", diagnosis(cluster)) for name, cluster in clusters.items()]
    return report


@pytest.fixture(scope="session")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[LocalKubernetes]:
    """Yield a local Kubernetes with three nodes and the Consul image."""
    with local_kubernetes("e2e", tmp_path_factory.mktemp("devcluster")) as cluster:
        yield cluster


@pytest.fixture(scope="session")
def stack(cluster: LocalKubernetes, tmp_path_factory: pytest.TempPathFactory) -> Stack:
    """Return the updated development stack. Tests must undo their changes."""
    stack = Stack(tmp_path_factory.mktemp("stack"), kubeconfig=cluster.kubeconfig)
    stack.configure(E2E_DEVELOPMENT | REGISTERING)
    stack.up()
    return stack


@pytest.fixture(scope="session")
def production_stack(stack: Stack, tmp_path_factory: pytest.TempPathFactory) -> Stack:
    """Return a second stack for the same Kubernetes, with production settings."""
    production = Stack(
        tmp_path_factory.mktemp("production"), "production", kubeconfig=stack.kubeconfig, backend=stack.backend
    )
    production.configure(E2E_PRODUCTION)
    return production


# For each module anew: agents without work would take a fifth of a core from the other tests.
@pytest.fixture(scope="module")
def production(production_stack: Stack) -> Iterator[Stack]:
    """Yield the updated production stack."""
    production_stack.up()
    yield production_stack
    production_stack.destroy_protected()


@pytest.fixture
def consul(stack: Stack) -> Consul:
    """Return the Consul cluster of the development stack, healthy at the start of each test."""
    consul = Consul(stack.kubeconfig, E2E_NAMESPACE, stack.outputs()["managementToken"])
    consul.wait_healthy()
    return consul


@pytest.fixture(scope="module")
def apps(stack: Stack) -> Iterator[Consul]:
    """Yield a namespace of the Pod Security level `restricted`, with an instance of the service `app` on each node."""
    namespace = restricted_namespace(stack.kubeconfig, "apps")
    with on_every_node(namespace):
        yield namespace


# One pod for each module, because the tests of some modules delete all pods of the namespace.
@pytest.fixture(scope="module")
def insider(stack: Stack) -> Iterator[str]:
    """Yield the name of a pod that may call the servers, with the CA certificate in /tls."""
    consul = Consul(stack.kubeconfig, E2E_NAMESPACE)
    tls = {"secret": {"secretName": stack.outputs()["secretName"]}}
    with running(consul, pod("insider", IDLE, labels=INSIDE, volumes={"/tls": tls})):
        yield "insider"


@pytest.fixture
def settings(stack: Stack) -> Iterator[dict[str, Any]]:
    """Yield the stack's settings. If the test changed them, restore them with another update."""
    before = stack.settings
    yield before
    if stack.settings != before:
        stack.configure(before)
        stack.up()


@pytest.fixture
def check_gap(request: pytest.FixtureRequest) -> Iterator[Callable[[float, float], None]]:
    """Yield a function that compares the longest gap between two writes with its aim, both in seconds.

    The limit is the aim, scaled by how slow the machine was during the test. `make soak` demands the aim itself.
    """

    def check(seconds: float, aim: float) -> None:
        limit = gap_limit(aim, durations)
        request.node.user_properties.append(("gap", (seconds, aim, limit)))
        assert seconds <= limit, f"no write for {seconds:.2f} s; the aim is {aim:g} s, on this machine {limit:.2f} s"

    with probed() as durations:
        yield check
