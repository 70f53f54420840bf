"""`consul-cluster recover`, after the disks of most servers, or of all, are really gone."""

from collections.abc import Sequence
from pathlib import Path

from tests.support.consul import Consul, server_names, wait_for
from tests.support.operations import consul_cluster
from tests.support.stack import Stack


def lose(consul: Consul, servers: Sequence[str]) -> None:
    """Delete the data of servers, and force-delete their pods, as if their disks were replaced."""
    for server in servers:
        consul.run(server, "sh", "-c", "rm -r /consul/data/*")
    consul.kubectl("delete", "pods", *servers, "--force", "--grace-period=0")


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

    def recovered() -> str:
        printed = consul_cluster(stack, "recover", stack.name, "--yes", check=None)
        return "" if "Then run the command again" in printed else printed

    printed = wait_for("a recovery, once all servers answer", recovered, 120)
    assert printed.count("has no data, and waits for a leader") == len(lost)
    consul.wait_healthy()
    assert len(consul.consul("kv", "get", "-keys", "known/").splitlines()) == 20
    assert "deny" in consul.consul("intention", "get", "web", "known")


def test_no_server_has_its_data(stack: Stack, consul: Consul, tmp_path: Path) -> None:
    consul.consul("kv", "put", "known/all", "kept")
    snapshot = tmp_path / "last.snap"
    consul_cluster(stack, "snapshot", stack.name, snapshot)
    lose(consul, sorted(server_names(3)))
    wait_for("empty servers", lambda: "has no data" in consul.kubectl("logs", "consul-2"))
    options = ("--yes", "--snapshot", snapshot, "--config-file", stack.settings_file)
    consul_cluster(stack, "recover", stack.name, *options)
    consul.wait_healthy()
    assert consul.consul("kv", "get", "known/all") == "kept\n"
    stack.preview("--expect-no-changes")
