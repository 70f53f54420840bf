"""A gateway is printed only with everything that restricts its callers."""

import re
from typing import Any

import pytest
import yaml

from consul_cluster.addons.config_entries.stack_entries import stack_entries
from consul_cluster.all_settings import Settings
from consul_cluster.operations.convert.stack_config import problems_with
from tests.support.conversions import Converted, pod, resource, service
from tests.support.stack import PROJECT_DIR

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
        [gateway(), route(), intentions("web", {"name": "*", "permissions": ONLY_GET})],
        [gateway(), route(), intentions("*", {"name": "door", "action": "deny"})],
        [gateway(), route(), intentions("*", {"name": "*", "action": "deny"})],
        [gateway(), route(), intentions("web", {"name": "door", "permissions": ONLY_GET, "unknown": 1})],
        [gateway(), route(), resource("ServiceDefaults", "web", envoyExtensions=[{"name": "ext-authz"}], unknown=1)],
        [
            *(gateway(), route(), resource("ServiceResolver", "web", redirect={"service": "db"})),
            intentions("db", {"name": "*", "action": "deny"}),
        ],
    ],
)
def test_a_listener_that_would_lose_a_guard_is_left_out(objects: list[Any]) -> None:
    result = Converted(*SHOP, *objects)
    assert "apiGateways" not in result.config
    assert "anybody could use its routes" in result.to_do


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


@pytest.mark.parametrize(
    ("listed", "others"),
    [
        ("web", [intentions("web", {"name": "door", "permissions": ONLY_GET})]),
        ("*", [intentions("web", {"name": "door", "permissions": ONLY_GET})]),
        ("web", [intentions("*", {"name": "*", "action": "deny"})]),
        (
            "old",
            [
                resource("ServiceResolver", "old", redirect={"service": "web"}),
                intentions("web", {"name": "*", "permissions": ONLY_GET}),
            ],
        ),
    ],
)
def test_the_to_do_for_an_ingress_gateway_names_its_guards(listed: str, others: list[Any]) -> None:
    ingress = resource("IngressGateway", "door", listeners=[{"port": 80, "services": [{"name": listed}]}])
    (note,) = (note for note in Converted(*SHOP, ingress, *others).notes if "door_gateway" in note.text)
    assert (note.source.endswith("ServiceIntentions/a"), note.needs_action) == (True, True)
    assert "move the rule to configEntries" in note.text
    assert "door_gateway" not in Converted(*SHOP, ingress, intentions("*", {"name": "*", "action": "allow"})).to_do


def test_a_route_that_is_left_out_names_its_guards_too() -> None:
    guard = intentions("web", {"name": "door", "permissions": ONLY_GET})
    exact = OPEN | {"matches": [{"path": {"type": "Exact", "value": "/a"}}]}
    left_out = resource("HTTPRoute", "web", parentRefs=[{"name": "door"}], rules=[exact])
    assert "move the rule to configEntries" in Converted(*SHOP, gateway(), left_out, guard).to_do
    assert Converted(*SHOP, gateway(), route(), guard).to_do == ""


def test_the_manuals_settings_for_an_ingress_gateway_keep_its_denied_path() -> None:
    (block,) = re.findall(r"```yaml\n(.*?)```", (PROJECT_DIR / "docs/how-to/convert.md").read_text(), re.DOTALL)
    config = Converted(ACLS, pod()).config | {
        key.partition(":")[2]: each for key, each in yaml.safe_load(block).items()
    }
    assert problems_with(config) == []
    (entry,) = (each for each in stack_entries(Settings(**config)) if each["Kind"] == "service-intentions")
    assert [(each["Name"], each["Permissions"][0]["Action"]) for each in entry["Sources"]] == [("door_gateway", "deny")]
