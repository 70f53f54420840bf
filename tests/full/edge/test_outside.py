"""Agents outside Kubernetes, and servers that move to the addresses of a load balancer and back."""

from collections.abc import Iterator
from typing import Any

import pytest

from tests.support.consul import Consul, server_names, wait_for
from tests.support.load import Load
from tests.support.operations import consul_cluster
from tests.support.outside import AGENT, SERVER_ADDRESSES, Outside, load_balancer
from tests.support.stack import Stack
from tools.devcluster.local_kubernetes import LocalKubernetes

NAMESPACE = "outside"


@pytest.fixture
def outside(cluster: LocalKubernetes) -> Outside:
    """Return the machine outside Kubernetes."""
    return Outside(cluster)


@pytest.fixture
def small(cluster: LocalKubernetes, outside: Outside, tmp_path: Any) -> Iterator[Stack]:
    """Yield a stack with one server and one client, and an agent outside Kubernetes."""
    stack = Stack(tmp_path, kubeconfig=cluster.kubeconfig)
    stack.configure(
        {
            "environment": "development",
            "namespace": NAMESPACE,
            "storageNodes": ["node-1"],
            "serverReplicas": 1,
            "clientReplicas": 1,
            "serverAddresses": SERVER_ADDRESSES[:1],
            "outsideAgents": {AGENT: outside.address},
            "serviceTokens": ["web"],
        }
    )
    with load_balancer(cluster, NAMESPACE):
        stack.up()
        yield stack
        stack.pulumi("destroy", "--yes", "--skip-preview")


def test_an_agent_outside_kubernetes_registers_a_service(
    cluster: LocalKubernetes, small: Stack, outside: Outside
) -> None:
    outputs = small.outputs()
    consul = Consul(cluster.kubeconfig, NAMESPACE, outputs["managementToken"])
    assert f"{AGENT}, an agent outside Kubernetes, is unknown in the cluster" in consul_cluster(
        small, "status", small.name, check=False
    )
    with outside.agent(outputs):
        wait_for("agent outside Kubernetes", lambda: AGENT in consul.alive())
        outside.register("web", outputs["serviceTokens"]["web"])
        wait_for("service", lambda: AGENT in consul.consul("catalog", "nodes", "-service=web"))
        assert "No problems" in consul_cluster(small, "status", small.name)
        small.pulumi("preview", "--expect-no-changes")


def test_servers_move_to_other_addresses_and_back(
    cluster: LocalKubernetes, stack: Stack, consul: Consul, outside: Outside
) -> None:
    inside, settings = addresses(consul), stack.settings
    with load_balancer(cluster, consul.namespace):
        move(stack, consul, settings | {"serverAddresses": SERVER_ADDRESSES})
        assert addresses(consul) == SERVER_ADDRESSES
        assert not outside.reaches(SERVER_ADDRESSES[0])
        before = consul.uids()
        stack.configure(stack.settings | {"outsideAgents": {AGENT: outside.address}})
        stack.up()
        assert consul.uids() == before
        assert outside.reaches(SERVER_ADDRESSES[0])
        with outside.agent(stack.outputs()):
            wait_for("agent outside Kubernetes", lambda: AGENT in consul.alive())
            move(stack, consul, settings | {"logLevel": "debug"})
    assert addresses(consul) == inside
    stack.configure(settings)
    stack.up()


def addresses(consul: Consul) -> list[str]:
    """Return the addresses that the servers advertise."""
    return [consul.member(name).address for name in sorted(server_names(3))]


def move(stack: Stack, consul: Consul, settings: dict[str, Any]) -> None:
    """Change the servers' addresses under load. At most one server may be away at a time."""
    stack.configure(settings)
    with Load(consul, stack.outputs()["caCertificate"]) as load, consul.watched("server", 3) as missing:
        stack.up()
    print(f"The longest gap: {load.longest_gap():.2f} s")
    assert max(missing) == 1, "more than one server was gone at a time"
