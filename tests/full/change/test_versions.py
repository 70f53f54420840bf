"""Consul is upgraded under load, with a snapshot before."""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.support.consul import Consul, server_names, wait_for
from tests.support.load import Load, allowed_gap
from tests.support.operations import consul_cluster
from tests.support.settings import E2E_DEVELOPMENT, SNAPSHOTS_ON_CLAIM, snapshot_claim
from tests.support.stack import Stack
from tools import toolchain
from tools.devcluster import loaded_images as images
from tools.devcluster.local_kubernetes import LocalKubernetes
from tools.toolchain.parts import CONSUL_VERSION, PREVIOUS_CONSUL_VERSION

SETTINGS: dict[str, Any] = {
    "environment": "development",
    "namespace": "versions",
    "storageNodes": E2E_DEVELOPMENT["storageNodes"],
    "serverReplicas": 5,
    "image": f"hashicorp/consul:{PREVIOUS_CONSUL_VERSION}",
}


@pytest.fixture(scope="module")
def old(cluster: LocalKubernetes, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Stack]:
    """Yield an updated stack with five servers of the previous version of Consul, and snapshots."""
    cluster.add_provisioner()
    cluster.add_image(images.RESTIC)
    cluster.load_image(toolchain.consul_image("consul-previous-image"))
    stack = Stack(tmp_path_factory.mktemp("versions"), "versions", kubeconfig=cluster.kubeconfig)
    stack.configure(SETTINGS)
    stack.up()
    cluster.kubectl.apply([snapshot_claim("versions")])
    stack.configure(SETTINGS | SNAPSHOTS_ON_CLAIM)
    stack.up()
    yield stack
    stack.pulumi("destroy", "--yes", "--skip-preview")


@pytest.fixture
def consul(old: Stack) -> Consul:
    """Return the Consul cluster of the stack."""
    return Consul(old.kubeconfig, SETTINGS["namespace"], old.outputs()["managementToken"])


def versions(consul: Consul) -> set[str]:
    """Return the versions that the servers run."""
    servers = json.loads(consul.consul("operator", "autopilot", "state", "-format=json"))["Servers"]
    return {server["Version"] for server in servers.values()}


def snapshot_jobs(consul: Consul) -> set[str]:
    """Return the UIDs of the Jobs that have saved and tested a snapshot."""
    jobs = consul.objects("jobs", "--selector=app.kubernetes.io/name=consul-snapshot")
    return {job["metadata"]["uid"] for job in jobs if job["status"].get("succeeded")}


def test_an_upgrade_saves_a_snapshot_before_it_restarts_the_servers(
    old: Stack, consul: Consul, tmp_path: Path, check_gap
) -> None:
    consul.consul("kv", "put", "previous/version", "kept")
    snapshot = tmp_path / "previous.snap"
    consul_cluster(old, "snapshot", old.name, snapshot)
    consul.consul("kv", "delete", "previous/version")
    before, saved = consul.uids("server"), snapshot_jobs(consul)
    with Load(consul, old.outputs()["caCertificate"]) as load:
        old.configure(old.settings | {"image": toolchain.CONSUL_IMAGE})
        with old.updating() as update:
            wait_for("snapshot", lambda: snapshot_jobs(consul) - saved, 180)
            assert versions(consul) == {PREVIOUS_CONSUL_VERSION}
            assert update.wait(timeout=600) == 0
    check_gap(load.longest_gap(), allowed_gap(1))
    assert versions(consul) == {CONSUL_VERSION}
    assert {peer.name for peer in consul.peers() if peer.voter} == server_names(5)
    assert not set(before.values()) & set(consul.uids("server").values())
    consul_cluster(old, "restore", old.name, snapshot, "--yes")
    assert consul.consul("kv", "get", "previous/version") == "kept\n"
    with old.configured(SETTINGS):
        assert "may not be able to read the data" in " ".join(old.preview(check=False).split())
