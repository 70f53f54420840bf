"""A stack leaves the namespaces of others alone, and notices that it is connected to another Kubernetes cluster."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.consul import Consul
from tests.support.stack import WITHOUT_CLUSTER, Stack
from tools.devcluster.local_kubernetes import LocalKubernetes

NAMESPACE = "shared"
SETTINGS = {"environment": "development", "namespace": NAMESPACE, "storageNodes": ["node-1"], "serverReplicas": 1}


@pytest.fixture
def stacks(cluster: LocalKubernetes, tmp_path: Path) -> Iterator[tuple[Stack, Stack]]:
    """Yield two stacks with the same settings. The first one has created its namespace."""
    first, second = (Stack(tmp_path / name, name, cluster.kubeconfig) for name in ("first", "second"))
    for stack in (first, second):
        stack.configure(SETTINGS)
    first.up(*WITHOUT_CLUSTER, "--target=**Namespace::consul")
    yield first, second
    Consul(cluster.kubeconfig, NAMESPACE).kubectl("delete", "namespace", NAMESPACE, "--ignore-not-found")


def test_a_namespace_of_others_is_refused(stacks: tuple[Stack, Stack], cluster: LocalKubernetes) -> None:
    first, second = stacks
    assert "shared exists, and belongs to consul of the stack organization/consul-cluster/first" in refusal(second)
    assert "shared exists, and belongs to consul of the stack" in second.refused()
    managed = [resource for resource in second.deployment() if not resource.get("external")]
    assert not [resource for resource in managed if resource["type"].startswith("kubernetes:")]
    # The namespace of a destroyed stack remains, and so does that of an interrupted first update.
    first.lose_state()
    first.preview()

    kubectl = Consul(cluster.kubeconfig, NAMESPACE).kubectl
    kubectl("delete", "namespace", NAMESPACE)
    kubectl("create", "namespace", NAMESPACE)
    assert "shared exists, and was created by kubectl-create, not by this stack" in refusal(second)


def test_another_kubernetes_cluster_is_refused(stacks: tuple[Stack, Stack], cluster: LocalKubernetes) -> None:
    stack, _ = stacks
    stack.mark_healthy()
    # Without its namespace, this Kubernetes is like another one.
    Consul(cluster.kubeconfig, NAMESPACE).kubectl("delete", "namespace", NAMESPACE)
    assert "This Kubernetes has none of the objects" in refusal(stack)
    stack.pulumi("refresh", "--yes")
    assert "This Kubernetes has none of the objects" in refusal(stack)
    # What the message says for a deleted namespace.
    stack.environment["CONSUL_CLUSTER_RECREATE"] = "true"
    stack.preview()


def refusal(stack: Stack) -> str:
    """Preview the stack and return what the command prints, in one line."""
    return " ".join(stack.preview(check=False).split())
