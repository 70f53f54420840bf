"""A call or a rule that would work differently gets a to do, and following the to do clears it."""

from typing import Any

import pytest

from consul_cluster.addons.catalog import mesh_rules
from consul_cluster.cli.convert import stack_config
from consul_cluster.settings import Problem
from tests.support.conversions import Converted, pod, resource, service

ACLS = "global: {acls: {manageSystemACLs: true}}"
HTTP = resource("ServiceDefaults", "web", protocol="http")
NO_ACLS = "connectInject: {enabled: true}"


def intention(destination: str, source: str, action: str = "allow") -> dict[str, Any]:
    sources = [{"name": source, "action": action}]
    return resource("ServiceIntentions", "a", destination={"name": destination}, sources=sources)


def version(color: str, name: str = "web") -> dict[str, Any]:
    made = pod(color, connect_service=name)
    made["metadata"]["labels"] = {"app": "web", "color": color}
    return made


def service_with(name: str = "web", **spec: Any) -> dict[str, Any]:
    made = service(name)
    return made | {"spec": made["spec"] | spec}


def test_a_service_for_some_pods_needs_a_resolver() -> None:
    files = [ACLS, version("blue"), version("green"), service()]
    assert Converted(*files).to_do == ""
    files.append(service_with("preview", selector={"color": "green"}))
    assert "routes to none" in Converted(*files).to_do
    for spec in ({"connectTimeout": "5s"}, {"redirect": {"service": "web"}}):
        assert "routes to none" in Converted(*files, resource("ServiceResolver", "preview", **spec)).to_do
    redirect = resource("ServiceResolver", "preview", redirect={"service": "web", "serviceSubset": "green"})
    subsets = resource("ServiceResolver", "web", subsets={"green": {"filter": "Service.Meta.color == green"}})
    assert Converted(*files, redirect, subsets).to_do == ""


@pytest.mark.parametrize(("path", "is_cleared"), [("/", True), ("/beta", False)])
def test_only_a_route_for_all_requests_replaces_a_selector(path: str, is_cleared: bool) -> None:
    route = {"match": {"http": {"pathPrefix": path}}, "destination": {"service": "stable"}}
    files = [ACLS, version("blue", "stable"), version("green", "canary"), service()]
    assert (
        "routes to only one" in Converted(*files, resource("ServiceRouter", "web", routes=[route])).to_do
    ) != is_cleared


def test_a_resolver_for_a_name_that_the_service_loses_is_a_to_do() -> None:
    files = [ACLS, pod(), service(), service("alias")]
    assert (
        "alias is the service web" in Converted(*files, resource("ServiceResolver", "alias", connectTimeout="5s")).to_do
    )
    assert Converted(*files, resource("ServiceResolver", "alias", redirect={"service": "web"})).to_do == ""


def test_a_service_for_several_services_needs_a_splitter() -> None:
    files = [ACLS, version("blue", "stable"), version("green", "canary"), service()]
    assert "routes to only one" in Converted(*files).to_do
    splitter = resource("ServiceSplitter", "web", splits=[{"weight": 100, "service": "stable"}])
    assert Converted(*files, splitter, resource("ProxyDefaults", "global", config={"protocol": "http"})).to_do == ""


@pytest.mark.parametrize(
    "annotations", [{}, {"transparent_proxy_exclude_inbound_ports": "9090"}, {"connect_service_port": "8080,9090"}]
)
def test_a_second_target_port_is_a_to_do(annotations: dict[str, Any]) -> None:
    both = service_with(ports=[{"port": 8080}, {"port": 9090}])
    assert "spec.ports" in Converted(ACLS, pod(**annotations), both).to_do
    assert Converted(ACLS, pod(**annotations), service()).to_do == ""


def test_an_open_port_may_have_a_service_of_its_own() -> None:
    opened = pod(transparent_proxy_exclude_inbound_ports="9090")
    assert Converted(ACLS, opened, service(), service_with("metrics", ports=[{"port": 9090}])).to_do == ""


def test_a_policy_of_a_service_is_named() -> None:
    result = Converted(ACLS, pod(), service_with(sessionAffinity="ClientIP", internalTrafficPolicy="Cluster"))
    assert ([each.key for each in result.notes if "spec." in each.key], result.to_do) == (["spec.sessionAffinity"], "")
    assert (
        "spec.externalIPs"
        in Converted(ACLS, pod(transparent_proxy="false"), service_with(externalIPs=["192.0.2.1"])).to_do
    )


def test_a_name_that_the_service_loses_is_a_to_do() -> None:
    caller = pod("b", {"name": "b"}, connect_service_upstreams="app:2000")
    assert "app is the service web" in Converted(ACLS, pod(), caller).to_do
    assert Converted(ACLS, pod(connect_service="app"), caller).to_do == ""
    assert "has this upstream's name" in Converted(ACLS, caller).printed
    sources = [{"name": "b", "action": "deny"}]
    denial = resource("ServiceIntentions", "a", destination={"name": "alias"}, sources=sources)
    assert "alias is the service web" in Converted(ACLS, pod(), service(), service("alias"), denial).to_do


def test_a_router_needs_http() -> None:
    router = resource("ServiceRouter", "web", routes=[{"destination": {"numRetries": 2}}])
    assert "ServiceDefaults for web" in Converted(ACLS, pod(), router).to_do
    assert Converted(ACLS, pod(), router, HTTP).to_do == ""


@pytest.mark.parametrize(("kind", "name"), [("ServiceDefaults", "web"), ("ProxyDefaults", "global")])
@pytest.mark.parametrize(
    ("spec", "to_do"),
    [
        ({"transparentProxy": {"dialedDirectly": True}}, "DialedDirectly has no effect"),
        ({"transparentProxy": {"outboundListenerPort": 15002}}, "OutboundListenerPort"),
        ({"mutualTLSMode": "permissive"}, "MutualTLSMode has no effect"),
        ({"mode": "transparent"}, "Mode has no effect"),
        ({"expose": {"checks": True}}, "Expose.Checks has no effect"),
        ({"expose": {"paths": [{"path": "/a"}]}}, "open ports"),
        ({"transparentProxy": {"dialedDirectly": False, "outboundListenerPort": 15001}}, ""),
        ({"mutualTLSMode": "strict", "expose": {"checks": False}}, ""),
    ],
)
def test_an_option_without_an_effect(kind: str, name: str, spec: dict[str, Any], to_do: str) -> None:
    result = Converted(ACLS, pod(), resource(kind, name, **spec))
    assert to_do in result.to_do if to_do else not result.to_do


def test_a_rule_without_its_reservation_is_not_printed(monkeypatch: pytest.MonkeyPatch) -> None:
    def full_after_one(config: dict[str, Any]) -> list[Problem]:
        return [Problem("serviceLogins", None, "", "it is full")] if config.get("serviceLogins", [])[1:] else []

    monkeypatch.setattr(stack_config, "problems_with", full_after_one)
    result = Converted(ACLS, pod(), pod("db"), HTTP, resource("ServiceDefaults", "db", protocol="tcp"))
    assert (result.config["serviceLogins"], [*result.named("ConfigMap")]) == (["shop/web"], ["web-service-defaults"])
    assert "the rule's ConfigMap is left out" in result.to_do


def test_a_new_service_account_is_cleared_in_the_input() -> None:
    made = pod()
    made["spec"]["serviceAccountName"] = "shared"
    assert "copy it into the input, and write serviceAccountName: web" in Converted(ACLS, made, service()).to_do
    made["spec"]["serviceAccountName"] = "web"
    assert Converted(ACLS, made, service()).to_do == ""


@pytest.mark.parametrize(("namespace", "is_copied"), [("shop", False), ("consul", True)])
def test_a_copied_certificate_is_cleared_in_the_input(namespace: str, is_copied: bool) -> None:
    listener = {"port": 8443, "protocol": "HTTPS", "tls": {"certificateRefs": [{"name": "a", "namespace": namespace}]}}
    labels = {"labels": {"team": "a"}}
    gateway = resource("Gateway", "door", gatewayClassName="consul", listeners=[listener], infrastructure=labels)
    route = resource("HTTPRoute", "web", parentRefs=[{"name": "door"}], rules=[{"backendRefs": [{"name": "web"}]}])
    result = Converted(ACLS, pod(), service(), HTTP, gateway, route)
    assert result.config["apiGateways"]["door"]["listeners"][0]["tlsSecret"] == "a"
    assert not result.to_do if is_copied else "consul: copy it there" in result.to_do


def test_the_size_of_the_charts_other_sidecar_needs_no_action() -> None:
    assert Converted(ACLS, pod(consul_sidecar_cpu_limit="1")).to_do == ""


@pytest.mark.parametrize(
    ("annotations", "spec", "named"),
    [
        ({"service.kubernetes.io/topology-aware-hints": "auto"}, {}, True),
        ({"service.kubernetes.io/topology-mode": "Auto"}, {}, True),
        ({"service.kubernetes.io/topology-mode": "Disabled"}, {}, False),
        ({}, {"publishNotReadyAddresses": True}, True),
        ({}, {"publishNotReadyAddresses": False, "sessionAffinity": None, "clusterIPs": True}, False),
    ],
)
def test_the_policies_are_those_of_the_mesh_sync(
    annotations: dict[str, str], spec: dict[str, Any], named: bool
) -> None:
    made = service_with(**spec) | {"metadata": {"name": "web", "annotations": annotations}}
    assert ("a transparent proxy ignores" in Converted(ACLS, pod(), made).printed) == named


@pytest.mark.parametrize("destination", ["*", "web"])
def test_an_intention_for_all_callers_leaves_nothing_to_do(destination: str) -> None:
    assert "write an intention" in Converted(NO_ACLS, pod()).to_do
    result = Converted(NO_ACLS, pod(), intention(destination, "*", "deny"))
    assert (result.to_do, "allows all connections" in result.printed) == ("", destination != "*")


@pytest.mark.parametrize(
    "caller",
    [
        pod("b", {"ports": []}, connect_service="b", connect_service_upstreams="db:2000,web:2001"),
        pod("b", {"ports": [], "args": ["http://web"]}, connect_service="b", connect_service_upstreams="db:2000"),
    ],
)
def test_each_upstream_needs_its_intention(caller: dict[str, Any]) -> None:
    files = [pod(), service(), caller, intention("db", "b")]
    result = Converted(NO_ACLS, *files, intention("web", "other"))
    assert [(note.source, note.key) for note in result.notes if note.needs_action] == [("3.yaml: Pod/b", "web")]
    assert Converted(NO_ACLS, *files, intention("web", "b")).to_do == ""
    assert Converted(ACLS, *files).to_do == ""


def test_a_redirected_upstream_needs_the_intention_of_its_target() -> None:
    caller = pod("b", {"ports": []}, connect_service_upstreams="old:2000")
    files = [NO_ACLS, pod(), caller, resource("ServiceResolver", "old", redirect={"service": "web"})]
    assert "Pod/b: web" in Converted(*files, intention("web", "other")).to_do
    assert Converted(*files, intention("web", "b")).to_do == ""


def test_a_pod_gets_no_more_upstreams_than_kubernetes_admits() -> None:
    most = mesh_rules.MOST_UPSTREAMS
    result = Converted(ACLS, pod(connect_service_upstreams=",".join(f"s{n}:{2000 + n}" for n in range(most + 1))))
    assert (result.annotations()["mesh"].count(":"), f"at most {most} upstreams" in result.to_do) == (most, True)


@pytest.mark.parametrize("rule", [HTTP, resource("ProxyDefaults", "global", config={"protocol": "http"})])
def test_a_protocol_that_a_rule_has_is_no_to_do(rule: dict[str, Any]) -> None:
    http, grpc = (pod(connect_service_protocol=protocol) for protocol in ("http", "grpc"))
    assert "ServiceDefaults for web with protocol: http" in Converted(ACLS, http).to_do
    assert Converted(ACLS, http, rule).to_do == ""
    assert "protocol: grpc" in Converted(ACLS, grpc, rule).to_do
