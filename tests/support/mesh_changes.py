"""Find the server of an Envoy, and kill servers while they lead."""

import re
from ipaddress import IPv4Address

from consul_cluster.resources.consul.agent_config import GRPC_TLS_PORT
from tests.support.consul import Consul, server_names, wait_for
from tests.support.faults import Scene, killed


def each_killed_as_leader(scene: Scene) -> None:
    """Make each Envoy lose its server, and connect to another one during an election."""
    consul = scene.consul
    for server in sorted(server_names(3)):
        make_leader(consul, server)
        before = consul.restarts("server")[server]
        killed(scene, server)
        wait_for("restart", lambda name=server, count=before: consul.restarts("server")[name] > count)
        consul.kubectl("wait", "--for=condition=Ready", f"pod/{server}", "--timeout=90s")
        consul.wait_healthy()


def callers_server(consul: Consul) -> str:
    """Return the server that has a connection from the caller's Envoy."""
    address = IPv4Address(Consul(consul.kubeconfig, "mesh").address("caller")).packed[::-1].hex().upper()
    established = re.compile(f":{GRPC_TLS_PORT:X} {address}:.... 01")
    return next(pod for pod in server_names(3) if established.search(consul.run(pod, "cat", "/proc/net/tcp")))


def make_leader(consul: Consul, server: str) -> None:
    (own,) = (each for each in consul.api("operator/raft/configuration")["Servers"] if each["Node"] == server)
    if not own["Leader"]:
        consul.consul("operator", "raft", "transfer-leader", f"-id={own['ID']}")
        consul.wait_healthy()
