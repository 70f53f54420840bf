"""A first update with wrong settings is corrected by the next one, until the cluster was healthy once."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.support.consul import Consul, wait_for
from tests.support.local_kubernetes import dead_nodes
from tests.support.settings import E2E_DEVELOPMENT
from tests.support.stack import Stack
from tools.devcluster.local_kubernetes import LocalKubernetes

# The last nodes are dead, and have no server.
NODES = ["node-1", "node-2", "node-3", "node-8", "node-9"]
SETTINGS: dict[str, Any] = E2E_DEVELOPMENT | {"namespace": "first", "ingressEnabled": False, "storageNodes": NODES}
WRONG: dict[str, Any] = {"namespace": "wrong", "storageClass": "fasst", "storageNodes": []}


def unbound(consul: Consul) -> bool:
    claims = consul.objects("persistentvolumeclaims")
    return [claim["spec"]["storageClassName"] for claim in claims] == ["fasst"] * 3


@pytest.fixture
def first(cluster: LocalKubernetes, tmp_path: Path) -> Iterator[Stack]:
    """Yield a stack with settings that are right, before its first update. Remove everything at the end."""
    stack = Stack(tmp_path, kubeconfig=cluster.kubeconfig)
    stack.configure(SETTINGS)
    consul = Consul(cluster.kubeconfig, "first")
    metadata = {"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "fasst"}}
    cluster.kubectl.apply([metadata | {"provisioner": "example.com/dead"}])
    with dead_nodes(cluster, "node-7", "node-8", "node-9"):
        yield stack
    stack.destroy_protected()
    consul.kubectl("delete", "namespace", "--ignore-not-found", "first", "wrong")
    volumes = [volume["metadata"]["name"] for volume in consul.objects("persistentvolumes")]
    if left := [name for name in volumes if name.startswith(("first-", "wrong-"))]:
        consul.kubectl("delete", "persistentvolume", *left)


def test_settings_of_a_first_update_can_be_corrected(cluster: LocalKubernetes, first: Stack) -> None:
    stack, right = first, first.settings
    stack.configure(right | WRONG)
    wrong = Consul(cluster.kubeconfig, WRONG["namespace"])
    with stack.updating():
        wait_for("the servers' pods", lambda: len(wrong.agents("server")) == 3, 240)
        wait_for("claims without volumes", lambda: unbound(wrong), 120)

    stack.configure(right)
    assert "starts over" in stack.preview()
    stack.up()
    consul = Consul(cluster.kubeconfig, right["namespace"], stack.outputs()["managementToken"])
    consul.wait_healthy(seconds=10)

    # The next update restarts no agent. The volume without a server can move.
    pods = consul.uids()
    stack.configure(right | {"storageNodes": [*NODES[:3], "node-7"]})
    stack.up()
    stack.preview("--expect-no-changes")
    assert consul.uids() == pods
    with stack.configured(stack.settings | {"domain": "other.example", "storageNodes": ["node-2", "node-1", "node-3"]}):
        refused = stack.preview(check=False)
    assert "domain cannot change" in refused
    assert "storageNodes cannot change" in refused
