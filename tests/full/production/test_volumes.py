"""Disks that grow while the servers use them, on volumes that Kubernetes really enlarges."""

from collections.abc import Iterator
from typing import Any

import pytest

from tests.support.consul import Consul, server_names, wait_for
from tests.support.growing_volumes import add_growing_volumes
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
