"""Ports that are not guessed, keys of the chart that stay, and addresses that callers must change."""

from base64 import b64encode
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from tests.support.conversions import Converted, pod, resource, service

ACLS = "global: {acls: {manageSystemACLs: true}}"
TAGS = "consul.hashicorp.com/service-tags"
GATEWAY = resource("Gateway", "door", gatewayClassName="consul")


def made(version: str, kind: str, **spec: Any) -> dict[str, Any]:
    return {"apiVersion": version, "kind": kind, "metadata": {"name": "a"}, "spec": spec}


def config_map(value: str) -> dict[str, Any]:
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}, "data": {"place": value}}


def test_a_service_alone_gives_no_port() -> None:
    caller = pod(container={"ports": []})
    result = Converted(ACLS, caller, service())
    assert ("port" in result.annotations(), "declare its containerPort" in result.to_do) == (False, True)
    assert Converted(ACLS, caller).to_do == ""
    assert "declare its containerPort" in Converted(ACLS, caller, pod("b", connect_service_upstreams="web:2000")).to_do


def test_a_probe_shows_the_port() -> None:
    result = Converted(ACLS, pod(container={"ports": [], "readinessProbe": {"tcpSocket": {"port": 8080}}}), service())
    assert (result.annotations()["port"], result.to_do) == ("8080", "")


@pytest.mark.parametrize(
    ("document", "key", "advice"),
    [
        (
            made("apps/v1", "Deployment", template=pod(container={"image": "a:1"})),
            "connect-inject",
            "kubectl kustomize",
        ),
        (made("argoproj.io/v1", "Rollout", canary={"annotations": {TAGS: "a"}}), TAGS, "does not read"),
        (
            made("kyverno.io/v1", "Policy", patch="path: /a/consul.hashicorp.com~1service-tags"),
            "~1service-tags",
            "read",
        ),
        (made("helm.toolkit.fluxcd.io/v2", "HelmRelease", values={"a": {TAGS: "a"}}), TAGS, "helm template"),
        (made("v1", "Service", selector={"gateway.consul.hashicorp.com/name": "a"}), "/name", "consul-NAME-gateway"),
        (made("v1", "Service", selector={"app": "consul", "component": "server"}), "spec.selector", "old cluster"),
        (made("db.test/v1", "Database") | {"metadata": {"annotations": {TAGS: "a"}}}, TAGS, "does not read"),
    ],
)
def test_what_stays_of_the_chart_is_a_to_do(document: dict[str, Any], key: str, advice: str) -> None:
    result = Converted(document)
    assert result.objects == [document]
    assert (key in result.to_do, advice in result.to_do) == (True, True)


def test_annotations_without_their_switch_need_the_values() -> None:
    undecided = pod(connect_inject="", connect_service_upstreams="db:5432")
    assert "the chart's values decide" in Converted(undecided).to_do
    assert "the chart's values decide" in Converted(service(service_name="a")).to_do
    assert Converted(ACLS, undecided).to_do == ""


@pytest.mark.parametrize(
    ("value", "advice"),
    [
        ("db.service.consul", "even with clusterDns"),
        ("url: pg://v2.db.service.west.consul:5432/a", "even with clusterDns"),
        ("db.service.west.registry", "even with clusterDns"),
        ("db.connect.registry", "through the mesh"),
        ("db.virtual.registry", "virtual names"),
        ("http://web.service.consul", "through the mesh"),
        ("http://web.virtual.consul", "virtual names"),
        ("$(WEB_CONNECT_SERVICE_HOST)", "variables"),
        ("http://$(HOST_IP):8500", "clientAddress"),
        ("consul:\n  port: 8500", "clientAddress"),
        ("https://old-consul-server.infra.svc.cluster.local:8501", "clientAddress"),
        ("host: consul-server", "clientAddress"),
        ("export CONSUL_HTTP_ADDR=https://a.test", "clientAddress"),
        ("http://door.shop.svc/a", "consul-NAME-gateway"),
        ("CONSUL_HTTP_ADDR=https://consul-client-api.consul.svc:8501", ""),
        ("http://consul-door-gateway.consul", ""),
        ("spring.cloud.consul.enabled=false", ""),
        ("http://web.service.svc.cluster.local:18500", ""),
        ("# db.service.consul\ntimeout: 8500", ""),
        ("http://door.example.com", ""),
    ],
)
def test_old_addresses_are_named(value: str, advice: str) -> None:
    result = Converted(ACLS, "global: {domain: registry}", pod(), GATEWAY, config_map(value))
    assert (advice in result.to_do and "data.place" in result.to_do) if advice else not result.to_do


def test_an_applications_own_port_8500_is_no_to_do() -> None:
    model = pod("model", {"ports": [{"containerPort": 8500}]})
    assert Converted(ACLS, model, config_map("model:8500")).to_do == ""


def test_a_variable_from_elsewhere_is_named() -> None:
    node = {"name": "CONSUL_HOST", "valueFrom": {"fieldRef": {"fieldPath": "status.hostIP"}}}
    secret = {"name": "CONSUL_HTTP_ADDR", "valueFrom": {"secretKeyRef": {"name": "a", "key": "b"}}}
    result = Converted(ACLS, GATEWAY, pod(container={"env": [node, secret], "image": "own/door:1"}))
    named = {note.key: note.needs_action for note in result.notes if note.key.startswith(("CONSUL", "spec.cont"))}
    assert named == {"CONSUL_HOST": True, "CONSUL_HTTP_ADDR": False}


def test_an_address_in_a_secret_is_named_and_not_quoted() -> None:
    url = "pg://a:hunter2@hidden.service.consul"
    secret = config_map(b64encode(url.encode()).decode()) | {"kind": "Secret"}
    for result in (Converted(secret), Converted(pod(container={"env": [{"name": "DB", "value": url}]}))):
        assert result.config["clusterDns"] == "coredns"
        assert ("hunter2" in result.printed, "hidden" in result.printed) == (False, False)


@settings(max_examples=30, derandomize=True, database=None, deadline=None)
@given(
    st.sampled_from(["", "url=http://", "--to ", '{"a": "', "a\nb,"]),
    st.from_regex(r"[a-z][a-z0-9-]{0,8}\.(service|node|query)(\.dc1)?", fullmatch=True),
    st.sampled_from(["", ":80", "/a", '"}', ".", " b"]),
)
def test_a_name_of_consul_is_found_in_any_text(head: str, name: str, tail: str) -> None:
    found, other = (Converted(config_map(f"{head}{name}.{domain}{tail}")) for domain in ("consul", "consulting"))
    assert (found.config["clusterDns"], found.to_do, "data.place" in found.printed) == ("coredns", "", True)
    assert ("clusterDns" in other.printed, other.to_do) == (False, "")


@pytest.mark.parametrize("name", ["db.query.registry", "db.service.west.registry", "web.virtual.registry"])
def test_a_name_that_works_with_cluster_dns_sets_it(name: str) -> None:
    result = Converted(ACLS, "global: {domain: registry, datacenter: west}", pod(), config_map(name))
    assert (result.config["clusterDns"], result.to_do) == ("coredns", "")


def test_a_virtual_name_needs_a_transparent_caller() -> None:
    caller = pod("b", {"args": ["web.virtual.consul"]}, transparent_proxy="false")
    result = Converted(ACLS, pod(), caller, config_map("web.virtual.consul"))
    assert [each in result.to_do for each in ("Pod/b", "ConfigMap/a")] == [True, True]
    assert "clusterDns" not in result.config


def test_a_name_in_upper_case_is_converted() -> None:
    result = Converted(service(service_sync="true", service_name="Front"))
    assert (result.annotations("Service"), result.to_do) == ({"service": "front"}, "")


def test_what_is_off_or_done_is_no_to_do() -> None:
    done = pod(enable_metrics="false", connect_service_protocol="tcp", service_metrics_port="8080")
    done["metadata"]["annotations"]["consul-cluster/open-ports"] = "8080"
    assert Converted(ACLS, done).to_do == ""
    allowed = resource(
        "ServiceIntentions", "a", destination={"name": "web"}, sources=[{"name": "a", "action": "allow"}]
    )
    assert Converted("server: {replicas: 3}", pod(), allowed).to_do == ""
    assert (
        "allows connections from these pods"
        in Converted("server: {replicas: 3}", pod(), pod("b", {"ports": []}), allowed).to_do
    )


def test_the_note_and_the_settings_say_that_cluster_dns_is_a_guess() -> None:
    printed = Converted(config_map("db.service.consul")).printed
    assert (printed.count("is a guess"), printed.count("On AKS and k3s, write coredns-custom")) == (2, 2)
