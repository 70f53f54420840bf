"""One update of west changes both gateways and removes the peer, while the agent outside Kubernetes is down."""

import pytest

from tests.full.edge.gateways import DEPLOYMENT, DOOR, PODS, PUBLIC, only, seen, seen_from_outside
from tests.support.consul import wait_for
from tests.support.sites import explained


def gateway_pods(consul):
    selector = f"--selector=app.kubernetes.io/name in ({DEPLOYMENT},consul-terminating-gateway)"
    return consul.kubectl("get", "pods", selector, "--output=name").split()


@pytest.fixture(scope="module", autouse=True)
def pods_before(pair, stack, consul, mesh, visitor):
    """Run the update, and return the pods that the gateways had before it."""
    before, links = gateway_pods(consul), stack.settings["terminatingGateway"]
    assert [seen(mesh, url)[:3] for url in (DOOR, "billing", "legacy:7000")] == ["200"] * 3
    assert pair.west.api("peerings")
    pair.west.update(
        apiGateways={"public": PUBLIC | {"trustedProxies": [visitor]}},
        terminatingGateway=links | {"billing": links["billing"] | {"serverName": "other.test"}},
        intentions=stack.settings["intentions"] | {"legacy": []},
        peers={},
        failover={},
        gatewayPods=PODS,
    )
    return before


def test_the_gateways_keep_their_pods(consul, pods_before):
    assert len(pods_before) == 2
    assert gateway_pods(consul) == pods_before


def test_only_a_trusted_proxy_reaches_the_gateway_and_names_the_visitor(cluster, mesh):
    forwarded = "10.1.1.1,198.51.100.7"
    expected = f"{only('198.51.100.7')}x-original-forwarded-for={forwarded}"
    assert expected in seen_from_outside(cluster, f"-HX-Forwarded-For:{forwarded}")
    assert "timed out" in seen(mesh, DOOR, "--max-time", "3").lower()


def test_the_terminating_gateway_follows_intentions_and_verifies_tls(stack, mesh):
    wait_for("denial", lambda: seen(mesh, "legacy:7000").startswith("403"))
    assert seen(mesh, "billing").startswith("503")
    assert "rejected the certificate" in explained(stack, "terminating_gateway", "billing", check=False)


def test_a_removed_peer_is_ended(pair):
    west = pair.west
    assert (west.api("query"), west.api("config/exported-services")) == ([], [])
    wait_for("end of the peering", lambda: west.api("peerings") == [])
