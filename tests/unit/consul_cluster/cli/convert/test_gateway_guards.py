"""A gateway is printed only with everything that restricts its callers."""

from typing import Any

import pytest

from consul_cluster.cli.convert.stack_config import problems_with
from tests.support.conversions import Converted, pod, resource, service

ACLS = "global: {acls: {manageSystemACLs: true}}"
SHOP = [ACLS, pod(), service(), resource("ProxyDefaults", "global", config={"protocol": "http"})]
OPEN = {"backendRefs": [{"name": "web"}]}
ADMIN = {"matches": [{"path": {"value": "/admin"}}]}
JWT = {"providers": [{"name": "staff"}]}
ONLY_GET = [{"action": "allow", "http": {"methods": ["GET"]}}]


def gateway(class_name: str = "consul", **listener: Any) -> dict[str, Any]:
    listeners = [{"name": "a", "port": 80, "protocol": "HTTP", **listener}]
    return resource("Gateway", "door", gatewayClassName=class_name, listeners=listeners)


def route(*rules: Any) -> dict[str, Any]:
    return resource("HTTPRoute", "web", parentRefs=[{"name": "door"}], rules=[*rules, OPEN])


def intentions(destination: str, *sources: Any, **spec: Any) -> dict[str, Any]:
    return resource("ServiceIntentions", "a", destination={"name": destination}, sources=[*sources], **spec)


def policy(**target: str) -> dict[str, Any]:
    return resource("GatewayPolicy", "staff", targetRef={"kind": "Gateway", "name": "door", **target})


@pytest.mark.parametrize(
    "objects",
    [
        [gateway(), route(), policy()],
        [gateway(), route(), policy(sectionName="a")],
        [gateway(), route(), policy(namespace="elsewhere")],
        [gateway(), route(), policy(kind="HTTPRoute", name="web")],
        [gateway(), route(OPEN | ADMIN | {"filters": [{"extensionRef": {"kind": "RouteAuthFilter"}}]})],
        [gateway(), route(ADMIN)],
        [gateway(protocol="HTTPS"), route()],
        [gateway(tls={"certificateRefs": [{"name": "a"}], "frontendValidation": {"a": 1}}), route()],
        [gateway(), route(), intentions("web", {"name": "door", "action": "allow"}, jwt=JWT)],
        [gateway(), route(), intentions("web", {"name": "door", "permissions": ONLY_GET, "unknown": 1})],
        [gateway(), route(), resource("ServiceDefaults", "web", envoyExtensions=[{"name": "ext-authz"}], unknown=1)],
    ],
)
def test_a_listener_that_would_lose_a_guard_is_left_out(objects: list[Any]) -> None:
    result = Converted(*SHOP, *objects)
    assert "apiGateways" not in result.config
    assert "anybody could use its routes" in result.to_do


@pytest.mark.parametrize(
    "guard",
    [intentions("web", {"name": "*", "permissions": ONLY_GET}), intentions("*", {"name": "door", "action": "deny"})],
)
def test_a_listener_whose_intention_would_override_a_wildcard_is_left_out(guard: dict[str, Any]) -> None:
    result = Converted(*SHOP, gateway(), route(), guard)
    assert ("apiGateways" in result.config, "would override the restriction" in result.to_do) == (False, True)


def test_a_listener_is_refused_with_its_intention() -> None:
    refused = intentions("web", {"name": "door", "permissions": ONLY_GET}, {"name": "gone_gateway", "action": "allow"})
    assert "apiGateways" not in Converted(*SHOP, gateway(), route(), refused).config


@pytest.mark.parametrize(
    "other",
    [
        policy(sectionName="other"),
        intentions("web", {"name": "door", "permissions": ONLY_GET}, {"name": "*", "action": "deny"}),
        intentions("*", {"name": "*", "action": "allow"}),
    ],
)
def test_a_listener_that_loses_nothing_stays(other: dict[str, Any]) -> None:
    assert Converted(*SHOP, gateway(), route(), other).config["apiGateways"]["door"]["listeners"]


def test_a_private_gateway_stays_inside_kubernetes() -> None:
    annotated = gateway() | {"metadata": {"name": "door", "annotations": {"lb.test/scheme": "internal"}}}
    for private in (annotated, gateway("consul-staff")):
        result = Converted(*SHOP, private, route())
        assert result.config["apiGateways"]["door"]["serviceType"] == "ClusterIP"
        assert "gets the type ClusterIP" in result.to_do


def test_a_gateway_with_labels_and_its_own_class_needs_no_action() -> None:
    own = resource("GatewayClass", "staff", controllerName="consul.hashicorp.com/a", parametersRef={"name": "staff"})
    result = Converted(
        *(*SHOP, route(), own | {"apiVersion": "gateway.networking.k8s.io/v1"}),
        gateway("staff") | {"metadata": {"name": "door", "labels": {"team": "a"}}},
        resource("GatewayClassConfig", "staff", serviceType="NodePort"),
    )
    assert (result.config["apiGateways"]["door"]["serviceType"], result.to_do) == ("NodePort", "")


def test_another_gateway_keeps_its_routes() -> None:
    result = Converted(gateway("nginx"), route())
    assert (result.objects, result.to_do) == ([gateway("nginx"), route()], "")


def test_a_route_by_hand_cannot_override_a_converted_rule() -> None:
    guard = intentions("web", {"name": "*", "permissions": ONLY_GET})
    by_hand = {"apiGateways": {"door": {"listeners": [{"port": 80, "routes": [{"service": "web"}]}]}}}
    (problem,) = problems_with(Converted(*SHOP, guard).config | by_hand)
    assert "would replace those of the team that owns web" in problem.reason


def test_a_rule_that_restricts_an_ingress_gateway_is_a_to_do() -> None:
    ingress = resource("IngressGateway", "door", listeners=[{"port": 80, "services": [{"name": "web"}]}])
    for rule, is_named in (({"permissions": ONLY_GET}, True), ({"action": "allow"}, False)):
        assert (
            "door_gateway" in Converted(*SHOP, ingress, intentions("web", {"name": "door", **rule})).to_do
        ) is is_named
