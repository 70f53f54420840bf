"""Clients survive an outage of all servers."""

import time
from collections.abc import Generator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from tests.support.consul import Consul, client_names, ready, wait_for
from tools import toolchain
from tools.devcluster import faults
from tools.devcluster.local_kubernetes import LocalKubernetes

# How long after the servers every client is ready. An agent that waited by itself would need up to 64 s after 90 s.
RECOVERY_SECONDS = 15

# A pod that is deleted stops within this time, of which kubectl takes some. Its grace period is 150 s.
STOP_SECONDS = 15


@contextmanager
def outage(consul: Consul) -> Generator[None]:
    """Delete all servers, and keep their volumes. At the end, declare them again."""
    consul.kubectl("scale", "statefulset", "consul", "--replicas=0")
    try:
        wait_for("an outage", lambda: not consul.agents("server"), 180)
        yield
    finally:
        consul.kubectl("scale", "statefulset", "consul", "--replicas=3")


def runs(pod: dict[str, Any]) -> bool:
    """Return whether the pod's only container runs; a container that waits for its restart does not."""
    (status,) = pod["status"]["containerStatuses"]
    return "running" in status["state"]


def times_waited(consul: Consul, client: str) -> int:
    """Return how often a client has printed that it waits: at once, and then every 30 s."""
    return consul.kubectl("logs", client).count("Waiting for a server at https://consul-ui.")


def test_clients_wait_for_the_servers(cluster: LocalKubernetes, consul: Consul) -> None:
    running, deleted, killed = sorted(client_names(3))
    before = consul.restarts("client")
    with outage(consul):
        consul.kubectl("delete", "pod", deleted)
        faults.kill(cluster, consul.namespace, killed, "consul")
        # Longer than a failing liveness probe takes to restart a container.
        for client in (deleted, killed):
            wait_for(f"{client} to wait for 90 s", lambda client=client: times_waited(consul, client) > 3, 150)
        assert all(runs(pod) for pod in consul.agents("client"))

        stopped = time.monotonic()
        consul.kubectl("delete", "pod", deleted)
        assert time.monotonic() - stopped < STOP_SECONDS
    wait_for("the servers", lambda: sum(map(ready, consul.agents("server"))) == 3, 120)
    consul.wait_healthy(seconds=RECOVERY_SECONDS)
    assert consul.restarts("client") == {running: before[running], deleted: 0, killed: before[killed] + 1}


def test_consul_says_what_start_sh_looks_for() -> None:
    assert b"Serf can't Join after Leave or Shutdown" in Path(toolchain.binary("consul")).read_bytes()
