"""The committed stack dev on three nodes between which a firewall drops UDP."""

import shutil

import pytest

from tests.support.local_kubernetes import local_kubernetes
from tests.support.stack import PROJECT_DIR, Stack


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with local_kubernetes("three", tmp_path_factory.mktemp("devcluster")) as cluster:
        yield cluster


def test_closed_udp_is_named(cluster, tmp_path):
    # As the security group of terraform-aws-eks does.
    rule = ["PREROUTING", "--in-interface", "eth0", "--protocol", "udp", "--match", "multiport", "--ports", "8301"]
    for node in cluster.fleet.nodes:
        cluster.fleet.worker(node).run(["iptables", "--table", "raw", "--insert", *rule, "--jump", "DROP"])
    shutil.copy(PROJECT_DIR / "Pulumi.dev.yaml", tmp_path)
    assert "UDP between the agents is closed" in Stack(tmp_path, "dev", kubeconfig=cluster.kubeconfig).refused()
