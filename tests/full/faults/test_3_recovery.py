"""The disk of one server is lost, then those of two, and then all. The last two need `consul-cluster recover`."""

import time
from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path

from tests.support.consul import Consul, server_names, wait_for
from tests.support.operations import consul_cluster
from tests.support.stack import Stack
from tools.devcluster import faults
from tools.devcluster.local_kubernetes import LocalKubernetes


def lose(consul: Consul, servers: Sequence[str]) -> None:
    """Delete the data of servers, and force-delete their pods, as if their disks were replaced."""
    for server in servers:
        consul.run(server, "sh", "-c", "rm -r /consul/data/*")
    consul.kubectl("delete", "pods", *servers, "--force", "--grace-period=0")


def wait_empty(consul: Consul, servers: Sequence[str]) -> None:
    wait_for("empty servers", lambda: all("has no data" in consul.kubectl("logs", server) for server in servers), 120)


def test_a_server_without_data_votes_for_none_that_lacks_writes(cluster: LocalKubernetes, consul: Consul) -> None:
    before = consul.run("consul-1", "cat", "/consul/data/node-id")
    consul.lead("consul-0")
    with ExitStack() as away:
        away.enter_context(consul.without("consul-2"))
        assert "Success" in consul.consul("kv", "put", "acknowledged/without", "consul-2")
        with consul.without("consul-0"):
            # Now only the disk of consul-0 has the write.
            consul.run("consul-1", "sh", "-c", "rm -r /consul/data/*")
            faults.kill(cluster, consul.namespace, "consul-1", "consul")
            away.close()
            wait_for("candidate", lambda: "starting election" in consul.kubectl("logs", "consul-2", check=False))
            time.sleep(15)
            assert "This server has no data" in consul.kubectl("logs", "consul-1")
            assert "No cluster leader" in consul.consul("operator", "raft", "list-peers", pod="consul-2", check=False)
    consul.wait_healthy(seconds=240)
    assert consul.consul("kv", "get", "acknowledged/without") == "consul-2\n"
    # The server whose disk was lost is a new one, and gets everything from the leader.
    assert consul.run("consul-1", "cat", "/consul/data/node-id") != before
    assert consul.consul("kv", "get", "-stale", "acknowledged/without", pod="consul-1") == "consul-2\n"


def test_one_of_three_servers_has_its_data(stack: Stack, consul: Consul) -> None:
    lost, survivor = ["consul-0", "consul-2"], "consul-1"
    for number in range(20):
        consul.consul("kv", "put", f"known/{number}", "kept")
    consul.consul("intention", "create", "-replace", "-deny", "web", "known")
    assert "needs no recovery" in consul_cluster(stack, "recover", stack.name, "--yes", check=False)

    def without_leader() -> bool:
        return '""' in consul.run(survivor, "curl", "--silent", "http://127.0.0.1:8500/v1/status/leader")

    # A leader that survives could go on with servers that are replaced within a second: it copies its data to them.
    with consul.cordoned(consul.nodes()):
        lose(consul, lost)
        wait_for("end of the leader", without_leader)
        # A server that restarts without a leader knows none of Consul's tokens.
        restarts = consul.restarts()[survivor]
        consul.run(survivor, "kill", "1")
        wait_for("restart of the survivor", lambda: consul.restarts()[survivor] > restarts and without_leader())
    wait_empty(consul, lost)
    printed = consul_cluster(stack, "recover", stack.name, "--yes")
    assert printed.count("has no data, and waits for a leader") == len(lost)
    consul.wait_healthy()
    assert len(consul.consul("kv", "get", "-keys", "known/").splitlines()) == 20
    assert "deny" in consul.consul("intention", "get", "web", "known")


def test_no_server_has_its_data(stack: Stack, consul: Consul, tmp_path: Path) -> None:
    consul.consul("kv", "put", "known/all", "kept")
    snapshot = tmp_path / "last.snap"
    consul_cluster(stack, "snapshot", stack.name, snapshot)
    lose(consul, sorted(server_names(3)))
    wait_empty(consul, sorted(server_names(3)))
    options = ("--yes", "--snapshot", snapshot, "--config-file", stack.settings_file)
    consul_cluster(stack, "recover", stack.name, *options)
    consul.wait_healthy()
    assert consul.consul("kv", "get", "known/all") == "kept\n"
    stack.preview("--expect-no-changes")
