"""Where `explain` finds that the call of a transparent proxy goes."""

import pytest

from consul_cluster.cli.explain.transparent_calls import bad_option, host_route
from tests.support.mesh_states import address_of, meshed, service, state_of


def alias(name, target):
    return service("", name=name, clusterIP="", type="ExternalName", externalName=target)


STATE, OPEN = (
    state_of(
        [
            service("blue green", {80: 8080, 90: 9090}, externalIPs=["192.0.2.1"]),
            service("green", name="preview"),
            service("blue green", {90: 9090}, name="admin"),
            service("blue green", name="members", clusterIP="None"),
            service("outside", name="legacy"),
            service("", name="empty"),
            alias("alias", "api.shop.svc.cluster.local."),
            alias("far", "db.example.com"),
            alias("circle", "circle.shop.svc"),
        ],
        [meshed("blue", "back"), meshed("green", "back")],
        open_ports=ports,
    )
    for ports in ([], [7000, 8080, 9090])
)


@pytest.mark.parametrize(
    ("host", "port", "destination", "fails", "text"),
    [
        *((host, 80, "back", False, "shop/api routes to back") for host in ("api", "api.shop", "10.0.0.1", "alias")),
        ("api", 90, "back", True, "reach the pods' port 8080, not 9090"),
        ("api", None, "back", True, "reach the pods' port 8080, not 9090"),
        ("api", 8080, "", True, "has no TCP port 8080"),
        ("preview.shop.svc.cluster.local", 80, "back", True, "cannot follow the selector"),
        ("back", None, "back", True, "shop/api"),
        ("back.virtual.consul", None, "back", False, "virtual IP"),
        ("back.shop", 80, "", True, "there is no Service shop/back"),
        *((host, 80, "", False, "is no Service") for host in ("api.example.com", "api.far.svc", "api.service.test")),
        ("legacy", 80, "", False, "unchanged"),
        ("far", 80, "", False, "db.example.com is no Service"),
        ("empty", 80, "", True, "no ready endpoint"),
        ("circle", 80, "", True, "points to itself"),
    ],
)
def test_the_route_of_a_call(host, port, destination, fails, text):
    route = host_route(STATE, "shop", host, port)
    assert (route.service, bool(route.remedy)) == (destination, fails)
    assert text in route.text


@pytest.mark.parametrize(
    ("host", "port", "target", "text"),
    [
        ("admin", 90, 9090, "closed port"),
        ("192.0.2.1", 80, 8080, "external IP"),
        ("members", None, 8080, "the pods' addresses"),
        ("blue.members.shop.svc.cluster.local", 7000, 7000, "the pods' addresses"),
        ("back.service.consul", None, 8080, "the pods' addresses"),
        (address_of("blue"), 9090, 9090, "the pods' addresses"),
    ],
)
def test_a_call_that_bypasses_the_mesh_needs_an_open_port(host, port, target, text):
    closed, opened = (host_route(state, "shop", host, port) for state in (STATE, OPEN))
    assert (closed.is_direct, bool(closed.remedy), opened.is_direct, opened.remedy) == (True, True, True, "")
    assert text in closed.text
    assert f"open ports [{target}]" in opened.text


@pytest.mark.parametrize(
    ("name", "option", "fails"),
    [
        ("api", {"DialedDirectly": True}, True),
        ("web", {"DialedDirectly": True}, False),
        ("web", {"OutboundListenerPort": 1}, True),
        ("api", {"OutboundListenerPort": 1}, False),
        ("global", {"OutboundListenerPort": 1}, True),
    ],
)
def test_only_an_option_that_affects_the_call_fails_it(name, option, fails):
    kind = "proxy-defaults" if name == "global" else "service-defaults"
    assert bool(bad_option([{"Kind": kind, "Name": name, "TransparentProxy": option}], "web", "api")) is fails
