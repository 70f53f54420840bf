"""A stack leaves the namespaces of others alone, and notices that it is connected to another Kubernetes cluster."""

import json
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.consul import Consul
from tests.support.secrets import shows
from tests.support.stack import WITHOUT_CLUSTER, Stack
from tests.support.ways import automated, project_with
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


def test_the_automation_api_takes_over_nothing(stack, consul, tmp_path):
    other = Stack(tmp_path / "stack", stack.name, stack.kubeconfig, project_with(tmp_path / "project"))
    theirs = Consul(stack.kubeconfig, "theirs")
    theirs.kubectl("create", "namespace", "theirs")
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "consul"}, "stringData": {"a": "swordfish"}}
    theirs.kubectl("apply", "--filename=-", stdin=json.dumps(secret))
    before = theirs.kubectl("get", "namespace/theirs", "secret/consul", "--output=yaml"), consul.lasting_objects()
    for settings, reason in (
        ({"namespace": "theirs"}, "theirs exists, and was created by kubectl-create"),
        ({"namespace": "theirs", "createNamespace": False}, "already has a cluster consul"),
        # The stack has the same name as the cluster's, as after the loss of its state.
        ({}, "already has a cluster consul"),
    ):
        other.configure(stack.settings | settings)
        assert reason in " ".join(automated(other, "up").stdout.split())
        assert not shows(other.state.read_text(), "swordfish")
        assert automated(other, "destroy").returncode == 0
    assert (
        theirs.kubectl("get", "namespace/theirs", "secret/consul", "--output=yaml"),
        consul.lasting_objects(),
    ) == before
