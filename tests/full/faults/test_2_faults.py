"""Faults under load: no acknowledged write is lost, writes go on, and instances and locks stay."""

import json
import time
from contextlib import contextmanager

import pytest

from tests.support.applications import ABSENCE_SECONDS, instances, watched
from tests.support.consul import server_names, wait_for
from tests.support.faults import (
    SETTLE_SECONDS,
    Scene,
    all_deleted,
    all_healthy,
    check_hand_over,
    cut_off,
    deleted,
    deleted_by_force,
    killed,
)
from tests.support.load import Load
from tools.devcluster import faults

# A client waits up to 10 s for a server that is silent, and the load's own timeout of 1.5 s can extend both ends of the
# gap. The rest is for the election. docs/reference/faults.md has both bounds.
STALL_SECONDS = 15
ALL_SERVERS_SECONDS = 30

# Write values of half a megabyte, whether or not the servers accept them.
WRITE_5_MB = """
    unset CONSUL_HTTP_TOKEN_FILE; export CONSUL_HTTP_TOKEN=$(cat)
    head -c 380000 /dev/urandom | base64 -w 0 > /tmp/value
    for n in $(seq 10); do consul kv put large/$n @/tmp/value || true; done
"""


@pytest.fixture
def scene(cluster, stack, consul):
    return Scene.now(cluster, stack, consul)


@contextmanager
def under_load(scene, apps, gap_seconds=STALL_SECONDS, except_node=""):
    """Run the load, hold locks and watch the instances, until the cluster has recovered from the block's fault."""
    consul = scene.consul
    with watched(consul, apps, except_node) as seen, Load(consul, scene.stack.outputs()["caCertificate"]) as load:
        yield
        time.sleep(SETTLE_SECONDS)
        consul.wait_healthy(seconds=180)
    print(f"longest gap {load.longest_gap():.2f} s, {len(load.history)} calls, {seen}")
    assert seen.lost == []
    assert seen.absence <= ABSENCE_SECONDS
    assert load.longest_gap() <= gap_seconds


def test_the_leader_is_deleted_and_hands_over(scene, apps):
    with under_load(scene, apps):
        check_hand_over(scene, deleted)


def test_the_leader_is_deleted_by_force(scene, apps):
    # The hand-over may fail: docs/reference/faults.md.
    with under_load(scene, apps):
        deleted_by_force(scene)


def test_the_leader_is_killed(scene, apps):
    # This also shows that the check notices an election after a timeout.
    with under_load(scene, apps), pytest.raises(AssertionError, match="did not hand over"):
        check_hand_over(scene, killed)


def test_the_node_of_the_leader_is_cut_off(scene, apps):
    with under_load(scene, apps, except_node=scene.node):
        cut_off(scene)


def test_all_servers_are_deleted_and_each_finds_its_own_data(scene, apps):
    def node_ids():
        return {server: scene.consul.run(server, "cat", "/consul/data/node-id") for server in server_names(3)}

    before = node_ids()
    with under_load(scene, apps, ALL_SERVERS_SECONDS):
        all_deleted(scene)
    assert len(set(before.values())) == 3
    assert node_ids() == before


def test_a_client_with_an_instance_is_deleted_by_force(scene, apps):
    with under_load(scene, apps):
        client = instances(scene.consul, "app")[0]["Node"]["Node"]
        scene.consul.kubectl("delete", "pod", client, "--force", "--grace-period=0")


def test_the_disk_of_the_leader_is_full(scene, apps):
    """Leave the disk no space for another file of the log, write until the server restarts, and make room again."""
    consul, disk = scene.consul, (scene.cluster, scene.node)

    def restarted():
        consul.run("consul-client-0", "sh", "-c", WRITE_5_MB, stdin=consul.token)
        return consul.restarts("server") == before | {scene.leader: 1}

    with under_load(scene, apps):
        with scene.stopped():
            faults.shrink_disk(*disk, spare_mib=100)
        try:
            before = consul.restarts("server")
            consul.lead(scene.leader)
            faults.fill_disk(*disk, free_mib=10)
            wait_for("restart", restarted, seconds=180)
            faults.empty_disk(*disk)
            wait_for("cluster of healthy servers", lambda: all_healthy(consul))
        finally:
            with scene.stopped():
                faults.restore_disk(*disk)


def evict(consul, pod):
    """Request the eviction of a pod, as `kubectl drain` does, and return the API server's answer."""
    metadata = {"name": pod, "namespace": consul.namespace}
    eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": metadata}
    path = f"/api/v1/namespaces/{consul.namespace}/pods/{pod}/eviction"
    return consul.kubectl("create", "--raw", path, "--filename", "-", stdin=json.dumps(eviction), check=False)


def test_the_node_of_the_leader_is_drained_and_no_second_server_is_evicted(scene, apps):
    consul, options = scene.consul, ("--ignore-daemonsets", "--delete-emptydir-data", "--timeout=180s")
    with under_load(scene, apps), consul.cordoned([scene.node]):
        consul.kubectl("drain", scene.node, *options, timeout=200)
        assert "would violate the pod's disruption budget" in evict(consul, min(server_names(3) - {scene.leader}))
