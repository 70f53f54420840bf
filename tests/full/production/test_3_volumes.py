"""Disks that grow while the servers use them, on volumes that Kubernetes really enlarges."""

from tests.support.consul import Consul, server_names, wait_for
from tools.devcluster.addons import STORAGE_CLASS


def disk(consul: Consul, server: str) -> tuple[int, int]:
    """Return the size of a server's disk, and its free space, in MiB."""
    _, size, _, free, *_ = consul.run(server, "df", "-Pm", "/consul/data").splitlines()[-1].split()
    return int(size), int(free)


def measured(consul: Consul, server: str) -> bool:
    """Return whether the kubelet has the metric of the alert ConsulDiskFillingUp. It measures volumes every minute."""
    metrics = consul.kubectl("get", "--raw", f"/api/v1/nodes/{consul.node(server)}/proxy/metrics")
    labels = f'{{namespace="{consul.namespace}",persistentvolumeclaim="data-{server}"}}'
    return f"kubelet_volume_stats_available_bytes{labels}" in metrics


def objects(consul: Consul) -> set[str]:
    """Return the UIDs of the servers' pods and claims, and of their StatefulSet."""
    kinds = "pods,persistentvolumeclaims,statefulsets"
    return {item["metadata"]["uid"] for item in consul.objects(kinds, "--selector=app.kubernetes.io/component=server")}


def test_disks_grow_without_a_restart(stack, consul):
    before = objects(consul)
    with stack.configured(stack.settings | {"storageSize": "9Gi"}):
        assert "can not be less than status.capacity" in stack.preview(check=False)
    stack.configure(stack.settings | {"storageSize": "12Gi"})
    consul.kubectl("patch", "storageclass", STORAGE_CLASS, '--patch={"allowVolumeExpansion": false}')
    refusal = stack.preview(check=False)
    consul.kubectl("patch", "storageclass", STORAGE_CLASS, '--patch={"allowVolumeExpansion": true}')
    assert "does not let its volumes grow" in refusal
    stack.up()
    for server in server_names(3):
        wait_for(f"larger disk of {server}", lambda server=server: disk(consul, server)[0] > 11 * 1024, 120)
        wait_for(f"metrics of {server}'s disk", lambda server=server: measured(consul, server), 120)
    assert objects(consul) == before
    assert set(consul.restarts().values()) == {0}
    stack.preview("--expect-no-changes")
