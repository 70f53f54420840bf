"""No server stops unless its new pod can start, and one command repairs a server."""

import re

import pytest

from tests.support.consul import server_names, wait_for
from tests.support.operations import consul_cluster
from tests.support.others import patch, policy, problems, wait_without_problems
from tests.support.ways import automated
from tests.support.writes import writes

IS_SERVER = 'object.metadata.?labels[?"app.kubernetes.io/component"].orValue("") == "server"'

# It restarts the servers, and replaces no ConfigMap.
RESTART = {"serverResources": {"requests": {"cpu": "110m", "memory": "128Mi"}}}


@pytest.fixture(autouse=True)
def _kept(stack, consul):
    consul.consul("kv", "put", "kept", "value")
    yield
    consul.wait_healthy(clients=1)
    assert {consul.consul("kv", "get", "-stale", "kept", pod=server) for server in server_names(3)} == {"value\n"}
    wait_without_problems(stack)


def check_refused(stack, consul, reason, change=RESTART):
    servers = consul.uids("server")
    with stack.configured(stack.settings | change):
        for printed in (" ".join(stack.preview(check=False).split()), stack.refused()):
            assert re.search(f"No server was stopped.*{reason}", printed), printed
    assert consul.uids("server") == servers


def test_a_policy_that_refuses_new_servers_stops_the_update(stack, consul):
    with policy(consul, "Validating", ["pods"], IS_SERVER, validations=[{"expression": "false", "message": "no team"}]):
        wait_for("the policy", lambda: re.search("would refuse a server's new pod: .*no team", problems(stack)))
        check_refused(stack, consul, "no team")
    stack.up()


def test_a_missing_secret_stops_an_update_that_does_not_restore_it(stack, consul):
    servers = consul.uids("server")
    consul.kubectl("delete", "secret", "consul-gossip")
    with stack.configured(stack.settings | RESTART):
        stack.preview()
        assert "The Secret consul-gossip is missing" in stack.refused("--refresh=false")
    stack.up()
    assert consul.uids("server") == servers


def test_a_claim_that_is_being_deleted_stops_the_update_and_is_replaced(stack, consul):
    claim, volume = "persistentvolumeclaim/data-consul-1", f"persistentvolume/{consul.namespace}-data-consul-1"
    servers, node_id = consul.uids("server"), consul.run("consul-1", "cat", "/consul/data/node-id")
    consul.kubectl("delete", claim, "--wait=false")
    assert re.search("The claim .*data-consul-1 is being deleted", problems(stack))
    check_refused(stack, consul, "data-consul-1 is being deleted", {"logLevel": "warn"})
    assert "is being deleted" in stack.preview("--expect-no-changes")
    # The steps of docs/how-to/operations/recover.md, Replace a deleted claim or volume.
    patch(consul, volume, {"spec": {"persistentVolumeReclaimPolicy": "Retain"}})
    consul.kubectl("delete", "statefulset", "consul", "--cascade=orphan")
    consul.kubectl("delete", "pod/consul-1", claim)
    consul.kubectl("patch", volume, "--type=json", '--patch=[{"op": "remove", "path": "/spec/claimRef/uid"}]')
    stack.up()
    assert consul.run("consul-1", "cat", "/consul/data/node-id") == node_id
    assert {name for name, uid in consul.uids("server").items() if uid != servers[name]} == {"consul-1"}


def test_an_update_without_kubectl_says_what_it_has_not_checked(stack):
    with stack.configured(stack.settings | RESTART):
        printed = " ".join(automated(stack, "preview").stdout.split())
    assert "the objects that settings name" in printed
    assert "Not checked: whether the servers' new pods can start" in printed


def test_one_command_repairs_a_server_that_crashes(stack, consul):
    def repair(server, check):
        return consul_cluster(stack, "repair", stack.name, server, "--yes", check=check)

    consul.run(
        "consul-1", "sh", "-c", "dd if=/dev/zero of=/consul/data/raft/wal/wal-meta.db bs=4096 count=2 conv=notrunc"
    )
    with writes(stack, consul):
        consul.kubectl("delete", "pod", "consul-1")
        wait_for("the advice", lambda: f"consul-cluster repair {stack.name} consul-1" in problems(stack), 120)
        assert "a quorum needs 2" in repair("consul-0", False)
        assert "consul-1 votes again" in repair("consul-1", True)
    assert "old-data" not in consul.run("consul-1", "ls", "/consul/data")
