"""The development stack on the oldest supported version of Kubernetes."""

from collections.abc import Iterator

import pytest

from tests.support.consul import Consul, wait_for
from tests.support.local_kubernetes import check_rolling_update, check_way_back, local_kubernetes
from tests.support.operations import consul_cluster
from tests.support.pods import restricted_namespace, running
from tests.support.services import addresses, endpoints, service
from tests.support.settings import E2E_DEVELOPMENT
from tests.support.stack import Stack
from tools.devcluster.local_kubernetes import LocalKubernetes
from tools.toolchain.parts import OLDEST_KUBERNETES_VERSION


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[LocalKubernetes]:
    """Yield a local Kubernetes of the oldest supported version, with the Consul image."""
    with local_kubernetes("oldest", tmp_path_factory.mktemp("devcluster"), oldest=True) as cluster:
        yield cluster


@pytest.fixture(scope="module")
def stack(cluster: LocalKubernetes, tmp_path_factory: pytest.TempPathFactory) -> Stack:
    """Return the updated stack."""
    stack = Stack(tmp_path_factory.mktemp("stack"), kubeconfig=cluster.kubeconfig)
    services = {"clientNamespaces": ["shop"], "registerServices": True, "validateServices": False}
    stack.configure(E2E_DEVELOPMENT | services)
    stack.up()
    return stack


def test_the_cluster_works(stack: Stack, consul: Consul) -> None:
    versions = {node["status"]["nodeInfo"]["kubeletVersion"] for node in consul.objects("nodes")}
    assert versions == {f"v{OLDEST_KUBERNETES_VERSION}"}
    assert f'"gitVersion": "v{OLDEST_KUBERNETES_VERSION}"' in consul.kubectl("get", "--raw", "/version")
    assert "No problems" in consul_cluster(stack, "status", stack.name)
    stack.pulumi("preview", "--expect-no-changes")


def test_a_preview_says_that_kubernetes_ignores_a_setting(stack: Stack) -> None:
    with stack.configured(stack.settings | {"clientMaxUnavailable": "2"}):
        assert "clientMaxUnavailable is ignored" in stack.preview()


def test_a_preview_names_the_settings_that_need_admission_policies(stack: Stack) -> None:
    with stack.configured(stack.settings | {"registerPods": True, "validateServices": True}):
        printed = stack.preview(check=False)
    assert "registerPods = true cannot be used" in printed
    assert "validateServices = true cannot be used" in printed


def test_services_are_registered_without_admission_policies(stack: Stack, consul: Consul) -> None:
    with running(restricted_namespace(stack.kubeconfig, "shop"), service("web"), endpoints("web", True, False)):
        assert wait_for("instance", lambda: addresses(consul, "web")) == ["192.168.0.1:8080"]


# After the test without the gate: with it, Kubernetes writes the default into the field, and then keeps it.
def test_a_failed_change_is_taken_back_although_kubernetes_replaces_no_pod(
    cluster: LocalKubernetes, stack: Stack, consul: Consul
) -> None:
    cluster.set_feature_gates("MaxUnavailableStatefulSet=true")
    try:
        assert "Deleted outdated pods that had not started: consul-2" in check_way_back(stack, consul)
    finally:
        cluster.set_feature_gates("")


def test_a_rolling_update_keeps_the_data(stack: Stack, consul: Consul) -> None:
    check_rolling_update(stack, consul, clientKind="DaemonSet", logLevel="debug")
