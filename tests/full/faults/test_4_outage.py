"""All servers stop. The last one acknowledges nothing, and the clients wait for their return."""

from pathlib import Path

from tests.support.consul import client_names, wait_for
from tools import toolchain
from tools.devcluster import faults


def check_alone(consul):
    """Check that consul-0 has not become a cluster of its own, and that Kubernetes would not restart it."""
    peers = consul.consul("operator", "raft", "list-peers", "-stale").splitlines()
    assert sum(" true " in peer for peer in peers) >= 2
    answers = []

    def refused():
        answers.append(consul.consul("kv", "put", "while/alone", "x", check=False))
        return "No cluster leader" in answers[-1]

    # Until the remaining server notices, it tries to forward the write to a leader that has stopped.
    wait_for("write without a leader", refused)
    assert not [answer for answer in answers if "Success" in answer]
    (server,) = [pod for pod in consul.agents("server") if pod["metadata"]["name"] == "consul-0"]
    consul.run("consul-0", *server["spec"]["containers"][0]["livenessProbe"]["exec"]["command"])


def times_waited(consul, client):
    """Return how often a client has printed that it waits: at once, and then every 30 s."""
    return consul.kubectl("logs", client).count("Waiting for a server at https://consul-ui.")


def test_no_server_acknowledges_alone_and_the_clients_wait(cluster, consul):
    running, deleted, killed = sorted(client_names(3))
    before, stopping = consul.restarts("client"), {consul.uids()[server] for server in ("consul-1", "consul-2")}
    with consul.cordoned(consul.nodes()):
        # With its own grace period, a server that the quorum needs would wait for 120 s.
        consul.kubectl("delete", "pods", "consul-1", "consul-2", "--grace-period=10", "--wait=false")
        wait_for("end of two servers", lambda: not stopping & set(consul.uids().values()))
        check_alone(consul)
        consul.kubectl("scale", "statefulset", "consul", "--replicas=0")
        wait_for("an outage", lambda: not consul.agents("server"), 180)

    consul.kubectl("delete", "pod", deleted)
    faults.kill(cluster, consul.namespace, killed, "consul")
    for client in (deleted, killed):
        wait_for(f"{client} to wait for 30 s", lambda client=client: times_waited(consul, client) > 1, 150)
    # A client that waits does not use up its grace period of 150 s.
    consul.kubectl("delete", "pod", deleted, "--timeout=60s")

    consul.kubectl("scale", "statefulset", "consul", "--replicas=3")
    consul.wait_healthy(seconds=180)
    assert consul.restarts("client") == {running: before[running], deleted: 0, killed: before[killed] + 1}


def test_consul_says_what_start_sh_looks_for():
    assert b"Serf can't Join after Leave or Shutdown" in Path(toolchain.binary("consul")).read_bytes()
