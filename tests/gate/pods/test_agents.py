"""The commands, probes and hooks of the agents, in a real cluster."""

import os
import shlex
import shutil
import signal
import subprocess
import time
from pathlib import Path

import httpx
import pytest

from consul_cluster.resources.agents import SCRIPTS
from consul_cluster.resources.kubernetes.scripts import read_program, shell
from tests.support.add_ons import added
from tests.support.consul import wait_for
from tests.support.graph import development
from tests.support.image import image_command
from tests.support.loopback_cluster import SERVERS, TOKEN, LoopbackCluster, loopback_cluster
from tests.support.scripts import install_hook, write_program


@pytest.fixture(scope="module")
def running(tmp_path_factory):
    with loopback_cluster(tmp_path_factory.mktemp("agents")) as cluster:
        yield cluster


@pytest.fixture
def cluster(running):
    running.wait_until_healthy()
    return running


def hook(cluster: LoopbackCluster, server: str, program: str, *arguments: str, **others: str) -> int:
    return cluster.run(shell(SCRIPTS / program, *arguments), **cluster.pod(server) | others)[0]


def follower(cluster: LoopbackCluster) -> str:
    """Return one other than consul-0, which stands for the Service of all servers."""
    return next(server for server in SERVERS[1:] if server != cluster.leader())


def log(cluster: LoopbackCluster, name: str) -> str:
    return (cluster.folder / f"{name}.log").read_text()


def test_a_server_has_started_when_raft_lists_its_id_as_a_voter(cluster):
    voter = cluster.folder / "consul-1/data/raft/voter"
    assert hook(cluster, "consul-1", "vote.sh", "0", NODE_ID_FILE=cluster.pod("consul-2")["NODE_ID_FILE"]) == 1
    assert not voter.exists()
    assert hook(cluster, "consul-1", "vote.sh", "0") == 0
    assert voter.exists()


def test_a_follower_stops_at_once_and_a_leader_hands_over(cluster):
    leader = cluster.leader()
    assert hook(cluster, follower(cluster), "stop.sh", "120", "10") == 0
    assert cluster.leader() == leader
    assert hook(cluster, leader, "stop.sh", "120", "10") == 0
    assert cluster.leader() != leader


@pytest.mark.parametrize("leads", [True, False])
def test_at_sigterm_only_a_leader_hands_over_and_the_pod_stays_for_a_moment(cluster, tmp_path, leads):
    # consul-0 stands for the Service of all servers.
    wait_for(
        "another leader",
        lambda: hook(cluster, "consul-0", "stop.sh", "120", "10") == 0 and cluster.leader() != "consul-0",
    )
    server, calls = cluster.leader() if leads else follower(cluster), tmp_path / "calls"
    for name in ("curl", "jq"):
        real = shlex.join(image_command(name))
        write_program(cluster.folder / "image", name, f'echo {name} "$*" >>{calls}; exec {real} "$@"')
    process, started = cluster.processes[server], time.monotonic()
    process.terminate()
    process.wait(timeout=30)
    assert time.monotonic() - started > 2
    first, transfer, _ = calls.read_text().partition("/TransferLeader")
    assert bool(transfer) is leads
    # On a busy node, jq would start too late.
    assert not leads or "jq " not in first
    cluster.start(server)
    wait_for("vote", lambda: hook(cluster, server, "vote.sh", "0") == 0)


def test_an_agent_that_does_not_end_is_killed_unless_it_writes_a_snapshot(cluster):
    server = follower(cluster)
    process, part = cluster.processes[server], cluster.folder / server / "data/raft/snapshots/1-2-3.tmp"
    children = Path(f"/proc/{process.pid}/task/{process.pid}/children").read_text().split()
    (agent,) = (child for child in children if b"-config-file" in Path(f"/proc/{child}/cmdline").read_bytes())
    os.kill(int(agent), signal.SIGSTOP)
    part.mkdir()
    process.terminate()
    with pytest.raises(subprocess.TimeoutExpired):
        process.wait(timeout=6)
    part.rmdir()
    process.terminate()
    assert process.wait(timeout=15) == 128 + signal.SIGKILL
    cluster.start(server)
    wait_for("vote", lambda: hook(cluster, server, "vote.sh", "0") == 0)


def test_a_server_without_data_waits_for_its_name_and_stops_when_it_is_told_to(cluster):
    server = follower(cluster)
    (cluster.folder / "formed").touch()
    cluster.kill(server)
    shutil.rmtree(cluster.folder / server)
    process = cluster.start(server)
    wait_for("message", lambda: log(cluster, server).startswith("This server has no data"))
    process.terminate()
    assert process.wait(timeout=5) == 143
    assert not (cluster.folder / server / "data").exists()
    cluster.kill(server)
    cluster.start(server)
    wait_for("agent", lambda: cluster.get("agent/self", server))


def test_a_client_starts_when_a_server_accepts_its_token(running):
    token = running.folder / "management/token"
    known = token.read_text()
    token.write_text("5ec4e700-0000-4000-8000-000000000000")
    running.start("consul-client-0")
    wait_for("message", lambda: "ACL not found" in log(running, "consul-client-0"))
    assert log(running, "consul-client-0").startswith("Waiting for a server at https://consul-ui.here.svc:8501: ")
    token.write_text(known)
    wait_for("client", lambda: running.get("catalog/nodes", "consul-client-0"))


def test_after_a_crash_a_client_has_only_the_instances_without_a_sidecar(running):
    client, meta = "consul-client-0", {"pod-name": "web-0"}
    if client not in running.processes:
        running.start(client)
    wait_for("client", lambda: running.get("catalog/nodes", client))
    meshed = {"ID": "web-0-0123abcd", "Check": {"TTL": "1m"}, "Port": 80, "Connect": {"SidecarService": {}}}
    for instance in (meshed, {"ID": "web-0"}, {"ID": "web-0-4567abcd"}, {"ID": "own-0123abcd", "Meta": {}}):
        url, body = f"http://{running.addresses[client]}:8500/v1/agent/service/register", {"Name": "web", "Meta": meta}
        httpx.put(url, json=body | instance, headers={"X-Consul-Token": TOKEN}, trust_env=False).raise_for_status()
    assert len(running.get("agent/services", client)) == 5
    running.kill(client)
    for name, program in added(development(client_namespaces=["a"], register_pods=True)).agent_hooks.items():
        install_hook(running.folder, name, read_program(program))
    running.start(client)
    assert {*wait_for("instances", lambda: running.get("agent/services", client))} == {"web-0", "own-0123abcd"}
