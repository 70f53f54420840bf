"""Each way to a port that the stack closes gets a to do, and opening the port clears it."""

from typing import Any

import pytest

from tests.support.conversions import Converted, pod, resource, service

PLAIN = "global: {acls: {manageSystemACLs: true}}\nconnectInject: {transparentProxy: {defaultEnabled: false}}"
WEB = {"name": "web"}
CONFIG_MAP = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "conf"}, "data": {"a": "http://web/a"}}
FROM_CONFIG_MAP = {"envFrom": [{"configMapRef": {"name": "conf"}}]}
LABELS = {"matchLabels": {"app": "web"}}


def made(kind: str, namespace: str = "shop", **spec: Any) -> dict[str, Any]:
    metadata = {"name": "way", "namespace": namespace}
    return {"apiVersion": "example.test/v1", "kind": kind, "metadata": metadata, "spec": spec}


def annotated(document: dict[str, Any], annotations: dict[str, str]) -> dict[str, Any]:
    document["metadata"]["annotations"] |= annotations
    return document


def opened(ports: str = "8080", container: dict[str, Any] | None = None) -> dict[str, Any]:
    return annotated(pod(container=container), {"consul-cluster/open-ports": ports})


def web_service(name: str = "web", **spec: Any) -> dict[str, Any]:
    found = service(name)
    found["metadata"]["labels"] = {"app": "web"}
    found["spec"] |= {"ports": [{"name": "http", "port": 80, "targetPort": 8080}], **spec}
    return found


@pytest.mark.parametrize(
    "way",
    [
        made("Ingress", defaultBackend={"service": WEB | {"port": {"number": 80}}}),
        made("Ingress", rules=[{"http": {"paths": [{"backend": {"service": WEB | {"port": {"name": "http"}}}}]}}]),
        made("Ingress", backend={"serviceName": "web", "servicePort": 80}),
        made("Route", to={"kind": "Service", **WEB}),
        made("Route", to={"name": "other"}, alternateBackends=[WEB], port={"targetPort": 8080}),
        made("GRPCRoute", "edge", rules=[{"backendRefs": [WEB | {"namespace": "shop", "port": 80}]}]),
        made("IngressRoute", routes=[{"services": [WEB | {"port": 80}]}]),
        made("VirtualService", "edge", http=[{"route": [{"destination": {"host": "web.shop.svc.cluster.local"}}]}]),
        made("APIService", "edge", service=WEB | {"namespace": "shop"}),
        made("ServiceMonitor", selector=LABELS, endpoints=[{"port": "http"}]),
        made(
            "PodMonitor", "edge", selector={}, namespaceSelector={"any": True}, podMetricsEndpoints=[{"port": "admin"}]
        ),
    ],
)
def test_an_object_that_needs_a_closed_port_is_a_to_do(way: dict[str, Any]) -> None:
    result = Converted(PLAIN, pod(), web_service(), way)
    assert [note.source for note in result.notes if note.needs_action] == [f"3.yaml: {way['kind']}/way"]
    assert ("consul-cluster/open-ports" in result.to_do, way in result.objects) == (True, True)
    assert Converted(PLAIN, opened("8080, admin"), web_service(), way).to_do == ""
    assert "open-ports" not in Converted(PLAIN, pod(transparent_proxy="true"), web_service(), way).to_do


def test_a_port_that_the_chart_closes_too_is_no_to_do() -> None:
    container = {"ports": [{"containerPort": 8080, "hostPort": 80}]}
    closed = annotated(pod(container=container, transparent_proxy="true"), {"prometheus.io/port": "7190"})
    result = Converted(PLAIN, closed, web_service(type="LoadBalancer"))
    assert (result.to_do, "open-ports" in result.printed, "closes this port too" in result.printed) == ("", False, True)


@pytest.mark.parametrize(
    "other",
    [
        made("Ingress", "edge", defaultBackend={"service": WEB}),
        made("Ingress", defaultBackend={"service": {"name": "shop"}}),
        made("ServiceMonitor", "edge", selector=LABELS, endpoints=[{"port": "http"}]),
        made("PodMonitor", selector={"matchLabels": {"app": "db"}}, podMetricsEndpoints=[{"port": "admin"}]),
        made(
            "PodMonitor",
            selector={"matchExpressions": [{"key": "app", "operator": "In", "values": ["db"]}]},
            podMetricsEndpoints=[{"port": "admin"}],
        ),
        made("PodMonitor", selector=LABELS, podMetricsEndpoints=[{"portNumber": 20001}]),
        pod("b", connect_service_upstreams="web:2000"),
        pod("b", {"args": ["http://web"]}, transparent_proxy="true"),
        annotated(pod("b", {"args": ["http://web"]}), {"consul-cluster/upstreams": "db:80, web.shop:80"}),
    ],
)
def test_an_object_that_needs_no_closed_port_is_no_to_do(other: dict[str, Any]) -> None:
    assert Converted(PLAIN, pod(container={"args": ["--self=http://web"]}), web_service(), other).to_do == ""


def test_the_route_of_another_gateway_is_a_to_do() -> None:
    route = resource("HTTPRoute", "web", parentRefs=[{"name": "door"}], rules=[{"backendRefs": [WEB]}])
    gateway = resource("Gateway", "door", gatewayClassName="nginx")
    assert "HTTPRoute/web: spec.rules.0.backendRefs.0.name" in Converted(PLAIN, pod(), service(), gateway, route).to_do


@pytest.mark.parametrize(
    ("caller", "place"),
    [
        (pod("b", {"env": [{"name": "URL", "value": "http://web.shop.svc/a"}]}), "Pod/b: URL"),
        (pod("b", {"env": [{"name": "WEB_HOST", "value": "web"}]}, connect_inject="false"), "Pod/b: WEB_HOST"),
        (pod("b", FROM_CONFIG_MAP), "ConfigMap/conf: data.a"),
    ],
)
def test_a_caller_that_bypasses_envoy_is_a_to_do(caller: dict[str, Any], place: str) -> None:
    to_do = Converted(PLAIN, pod(), service(), CONFIG_MAP, caller).to_do
    assert ("b connects to a closed port of the Service web" in to_do, place in to_do) == (True, True)
    assert Converted(PLAIN, opened(), service(), CONFIG_MAP, caller).to_do == ""
    # The chart's transparent proxy refuses this caller too.
    assert Converted(PLAIN, pod(transparent_proxy="true"), service(), CONFIG_MAP, caller).to_do == ""


def test_the_config_map_of_a_transparent_caller_is_no_to_do() -> None:
    assert (
        Converted(PLAIN, pod(), service(), CONFIG_MAP, pod("b", FROM_CONFIG_MAP, transparent_proxy="true")).to_do == ""
    )


def test_a_service_that_the_chart_ignores_is_closed_too() -> None:
    outside = web_service("outside", type="NodePort")
    outside["metadata"]["labels"] = {"consul.hashicorp.com/service-ignore": "true"}
    assert "Service/outside: spec.type" in Converted(PLAIN, pod(), service(), outside).to_do


def test_a_host_port_is_closed() -> None:
    container = {"ports": [{"containerPort": 8080, "hostPort": 80}]}
    assert "Pod/web: hostPort 80" in Converted(PLAIN, pod(container=container)).to_do
    assert Converted(PLAIN, opened(container=container)).to_do == ""


def test_udp_cannot_be_opened_by_an_annotation() -> None:
    udp = web_service(ports=[{"port": 8080}, {"port": 8125, "protocol": "UDP"}])
    (note,) = (note for note in Converted(PLAIN, pod(), udp).notes if note.needs_action)
    assert "allow them in a NetworkPolicy" in note.text


@pytest.mark.parametrize("annotations", [{"prometheus.io/scrape": "true"}, {"prometheus.io/port": "9090"}])
def test_prometheus_annotations_need_an_open_port(annotations: dict[str, str]) -> None:
    assert "Pod/web: prometheus.io/port" in Converted(PLAIN, annotated(pod(), annotations)).to_do
    assert "Service/web: prometheus.io/port" in Converted(PLAIN, pod(), annotated(service(), annotations)).to_do
    assert Converted(PLAIN, annotated(opened("9090"), annotations), annotated(service(), annotations)).to_do == ""


@pytest.mark.parametrize(
    "container",
    [
        {"ports": [{"containerPort": 8080}, {"name": "stats", "containerPort": 20001}]},
        {"livenessProbe": {"httpGet": {"port": 20001}}},
    ],
)
def test_envoys_port_must_be_free(container: dict[str, Any]) -> None:
    assert "port 20001: move the application" in Converted(PLAIN, pod(container=container)).to_do
