"""The committed stack dev on the three nodes of the local Kubernetes."""

import re
import shutil
import time
from contextlib import contextmanager

import pytest

from tests.support.clones import cloned
from tests.support.consul import Consul
from tests.support.local_kubernetes import local_kubernetes
from tests.support.stack import PROJECT_DIR, Stack

ON_NODES = "The servers' volumes: /mnt/disks/local on the nodes node-1, node-2, node-3."


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with local_kubernetes("three", tmp_path_factory.mktemp("devcluster")) as cluster:
        yield cluster


@contextmanager
def closed_udp(cluster):
    """Drop gossip over UDP between the nodes, as the security group of terraform-aws-eks does."""
    rule = ["PREROUTING", "--in-interface", "eth0", "--protocol", "udp", "--match", "multiport", "--ports", "8301"]

    def change(verb):
        for node in cluster.fleet.nodes:
            cluster.fleet.worker(node).run(["iptables", "--table", "raw", verb, *rule, "--jump", "DROP"])

    change("--insert")
    try:
        yield
    finally:
        change("--delete")


def test_a_new_clone_needs_only_pulumi_up(cluster, tmp_path):
    clone = cloned(tmp_path, cluster.kubeconfig, installed=False)
    clone.pulumi("stack", "init")
    said = clone.pulumi("up", "--yes")
    consul = clone.consul()
    assert len(consul.alive()) == 6
    assert ON_NODES in said
    assert [consul.node(f"consul-{ordinal}") for ordinal in range(3)] == ["node-1", "node-2", "node-3"]
    # Another local Kubernetes may have the committed port.
    assert ("The web UI: https://consul.localhost:18443" in said) is (cluster.https_port == 18443)
    # Pulumi itself notes the salt of the user's passphrase.
    assert [line.split(":")[0] for line in clone.changed_lines()] == ["+encryptionsalt"]
    clone.pulumi("config", "set", "ingressPort", str(cluster.https_port))
    assert f"The web UI: https://consul.localhost:{cluster.https_port}" in clone.pulumi("up", "--yes", "--skip-preview")
    clone.pulumi("destroy", "--yes", "--skip-preview")
    # The stack of the next test has another state, and creates the namespace itself.
    consul.kubectl("delete", "namespace", consul.namespace)


def test_closed_udp_is_named_within_two_minutes(cluster, tmp_path):
    shutil.copy(PROJECT_DIR / "Pulumi.dev.yaml", tmp_path)
    stack = Stack(tmp_path, "dev", kubeconfig=cluster.kubeconfig)
    with closed_udp(cluster):
        # The health check of the first update, and the pre-flight check of the next one.
        for job in ("health", "preflight"):
            start = time.monotonic()
            said = stack.refused() if job == "health" else replaced_preflight(stack)
            seconds = time.monotonic() - start
            print(f"The {job} check named closed UDP after {seconds:.0f} s")
            assert re.search(r"UDP between the agents is closed: a server reaches consul-.* UDP port 8301", said), said
            assert seconds < 120
    stack.up()
    assert len(Consul(cluster.kubeconfig, "consul").alive()) == 6


def replaced_preflight(stack):
    result = stack.pulumi("up", "--yes", "--skip-preview", "--replace=**Job::consul-preflight", check=False)
    assert result.returncode
    return " ".join(result.stdout.split())
