"""Disks that grow while the servers use them, on volumes that Kubernetes really enlarges."""

import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.support.consul import Consul, ready, server_names, wait_for
from tests.support.growing_volumes import add_growing_volumes
from tests.support.local_kubernetes import dead_nodes
from tests.support.settings import E2E_PRODUCTION
from tests.support.stack import Stack
from tools.devcluster.local_kubernetes import LocalKubernetes

# The namespace and the StorageClass.
NAME = "volumes"
SETTINGS: dict[str, Any] = E2E_PRODUCTION | {
    "namespace": NAME,
    "storageClass": NAME,
    "storageNodes": [],
    "storageSize": "512Mi",
    "clientReplicas": 0,
    "clientNamespaces": [],
    "serviceTokens": [],
}

# Write until a write fails, and print the names of those that succeed.
WRITE = """
unset CONSUL_HTTP_TOKEN_FILE; export CONSUL_HTTP_TOKEN=$(cat)
n=0
while head -c 400000 /dev/urandom | consul kv put "$1-$n" - >/dev/null; do echo "$1-$n"; n=$((n + 1)); done
"""


@pytest.fixture(scope="module")
def growing(cluster: LocalKubernetes, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Stack]:
    """Yield a production stack whose servers have disks of 512 MiB."""
    add_growing_volumes(cluster, NAME, 512)
    stack = Stack(tmp_path_factory.mktemp(NAME), NAME, kubeconfig=cluster.kubeconfig)
    stack.configure(SETTINGS)
    with stack.updated(NAME):
        yield stack


@pytest.fixture
def consul(growing: Stack) -> Consul:
    """Return the healthy cluster of the stack."""
    consul = Consul(growing.kubeconfig, NAME, growing.outputs()["managementToken"])
    consul.wait_healthy(clients=0)
    return consul


def disk(consul: Consul, server: str) -> tuple[int, int]:
    """Return the size of a server's disk, and its free space, in MiB."""
    _, size, _, free, *_ = consul.run(server, "df", "-Pm", "/consul/data").splitlines()[-1].split()
    return int(size), int(free)


def measured(consul: Consul, server: str) -> bool:
    """Return whether the kubelet has the metric of the alert ConsulDiskFillingUp. It measures volumes every minute."""
    metrics = consul.kubectl("get", "--raw", f"/api/v1/nodes/{consul.node(server)}/proxy/metrics")
    labels = f'{{namespace="{NAME}",persistentvolumeclaim="data-{server}"}}'
    return f"kubelet_volume_stats_available_bytes{labels}" in metrics


def objects(consul: Consul) -> set[str]:
    """Return the UIDs of the servers' pods and claims, and of their StatefulSet."""
    kinds = "pods,persistentvolumeclaims,statefulsets"
    return {item["metadata"]["uid"] for item in consul.objects(kinds, "--selector=app.kubernetes.io/component=server")}


def test_disks_grow_without_a_restart(growing: Stack, consul: Consul) -> None:
    before = objects(consul)
    with growing.configured(SETTINGS | {"storageSize": "500Mi"}):
        assert "can not be less than status.capacity" in growing.preview(check=False)
    with growing.configured(SETTINGS | {"storageSize": "700Mi"}):
        consul.kubectl("patch", "storageclass", NAME, '--patch={"allowVolumeExpansion": false}')
        assert "the StorageClass does not let its volumes grow" in growing.preview(check=False)
        consul.kubectl("patch", "storageclass", NAME, '--patch={"allowVolumeExpansion": true}')
    growing.configure(SETTINGS | {"storageSize": "700Mi"})
    growing.up()
    for server in server_names(3):
        wait_for(f"larger disk of {server}", lambda server=server: disk(consul, server)[0] > 600)
        wait_for(f"metrics of {server}'s disk", lambda server=server: measured(consul, server), 120)
    assert objects(consul) == before
    assert set(consul.restarts().values()) == {0}
    growing.preview("--expect-no-changes")


def test_larger_disks_bring_back_a_cluster_whose_disks_are_full(growing: Stack, consul: Consul) -> None:
    for server in server_names(3):
        consul.run(server, "sh", "-c", f"head -c {disk(consul, server)[1] - 5}m /dev/zero > /consul/data/filler")
    written: list[str] = []

    def no_leader() -> bool:
        for server in server_names(3):
            name = f"{server}-{len(written)}"
            printed = consul.run(server, "sh", "-c", WRITE, "sh", name, check=False, stdin=consul.token)
            written.extend(line for line in printed.splitlines() if line.startswith(name))
        return not any(ready(pod) for pod in consul.agents("server"))

    wait_for("servers without a leader", no_leader, 240)
    assert written
    growing.configure(SETTINGS | {"storageSize": "1Gi"})
    growing.up()
    consul.wait_healthy(clients=0)
    assert {*written} <= {*consul.consul("kv", "get", "-keys").split()}


@pytest.mark.parametrize("environment", ["development", "production"])
def test_a_misspelled_node_is_taken_back(cluster: LocalKubernetes, tmp_path: Path, environment: str) -> None:
    nodes = E2E_PRODUCTION["storageNodes"]
    settings = E2E_PRODUCTION | {"environment": environment, "namespace": "nodes", "clientReplicas": 0}
    stack = Stack(tmp_path, "nodes", kubeconfig=cluster.kubeconfig)
    stack.configure(settings)
    with stack.updated("nodes"):
        consul = Consul(cluster.kubeconfig, "nodes", stack.outputs()["managementToken"])
        before = consul.uids()
        stack.configure(settings | {"storageNodes": [*nodes, "nod-1", "nod-2"], "serverReplicas": 5})
        assert "no such node; it has node-1, node-2, node-3" in stack.preview(check=False)
        with dead_nodes(cluster, "nod-1", "nod-2"), stack.updating():
            wait_for("servers without a node", lambda: len(consul.uids()) == 5)
        with stack.configured(settings | {"storageNodes": [*nodes, "node-4", "nod-2"], "serverReplicas": 5}):
            assert "remove its server first" in " ".join(stack.preview(check=False).split())
        stack.configure(settings)
        if environment == "production":
            assert "protect" in stack.preview(check=False)
            # As docs/how-to/operations/scale.md says.
            for item in stack.deployment():
                if re.search("data-consul-[34]$", item["urn"]):
                    stack.pulumi("state", "unprotect", item["urn"], "--yes")
        stack.up()
        assert consul.uids() == before
        stack.preview("--expect-no-changes")
        if environment == "production":
            consul.kubectl("delete", "persistentvolumeclaim", "data-consul-3", "data-consul-4")
            consul.kubectl("delete", "persistentvolume", "nodes-data-consul-3", "nodes-data-consul-4")
        else:
            stack.configure(settings | {"storageNodes": [*nodes, *nodes[:2]], "serverReplicas": 5})
            stack.up()
            consul.wait_healthy(servers=5, clients=0)
