"""A second stack: no update interferes with its deletion, and `pulumi destroy` leaves only the namespace."""

import json
from dataclasses import dataclass
from typing import Any

import pytest

from tests.support.consul import Consul
from tests.support.settings import E2E_DEVELOPMENT, E2E_NAMESPACE
from tests.support.stack import Stack
from tools.devcluster.local_kubernetes import LocalKubernetes

SECOND = E2E_DEVELOPMENT | {"namespace": "second", "ingressHost": "second.localhost"}


def everything(consul: Consul) -> set[str]:
    """Return all objects in Kubernetes, as kind/namespace/name, except those that it creates and deletes by itself."""
    kinds = consul.kubectl("api-resources", "--verbs=list", "--output=name").split()
    kinds = [kind for kind in kinds if kind.partition(".")[0] not in ("events", "leases", "componentstatuses")]
    listed: list[dict[str, Any]] = json.loads(
        consul.kubectl("get", ",".join(kinds), "--all-namespaces", "--output", "json")
    )["items"]
    names = {f"{item['kind']}/{item['metadata'].get('namespace', '')}/{item['metadata']['name']}" for item in listed}
    # The Jobs of the first stack's CronJob, and their pods.
    return {name for name in names if f"/{E2E_NAMESPACE}/consul-logout-" not in name}


@dataclass
class Second:
    """A second stack, and the objects that existed before it."""

    stack: Stack
    before: set[str]

    @property
    def consul(self) -> Consul:
        """Return its Consul cluster."""
        return Consul(self.stack.kubeconfig, "second", self.stack.outputs()["managementToken"])


@pytest.fixture(scope="module")
def second(cluster: LocalKubernetes, stack: Stack, tmp_path_factory: pytest.TempPathFactory) -> Second:
    """Return the second stack, updated."""
    before = everything(Consul(stack.kubeconfig, E2E_NAMESPACE))
    second = Stack(tmp_path_factory.mktemp("second"), kubeconfig=cluster.kubeconfig)
    second.configure(SECOND)
    second.up()
    return Second(second, before)


def test_an_update_during_a_deletion_is_refused(second: Second) -> None:
    second.consul.consul("kv", "put", "old", "data")
    # The servers can stop before the preview looks. The finalizer keeps a pod, and so its StatefulSet.
    second.consul.kubectl("patch", "pod/consul-0", "--patch", '{"metadata": {"finalizers": ["example.com/hold"]}}')
    try:
        # As `pulumi destroy` deletes it.
        second.consul.kubectl("delete", "statefulset", "consul", "--cascade=foreground", "--wait=false")
        assert "The StatefulSet consul is being deleted" in second.stack.preview(check=False)
    finally:
        second.consul.kubectl("patch", "pod/consul-0", "--patch", '{"metadata": {"finalizers": null}}')
    second.consul.kubectl("wait", "--for=delete", "statefulset/consul", "--timeout=180s", timeout=200)
    second.stack.up()
    second.consul.wait_healthy()
    assert second.consul.consul("kv", "get", "old") == "data\n"


def test_destroy_leaves_only_the_namespace(second: Second, consul: Consul) -> None:
    assert len(everything(consul) - second.before) > 20
    second.stack.pulumi("destroy", "--yes", "--skip-preview")
    # Kubernetes creates these two objects in every namespace.
    left = {"Namespace//second", "ServiceAccount/second/default", "ConfigMap/second/kube-root-ca.crt"}
    assert everything(consul) - second.before == left
    assert second.stack.deployment() == []
    # The first stack has not changed.
    consul.wait_healthy()
