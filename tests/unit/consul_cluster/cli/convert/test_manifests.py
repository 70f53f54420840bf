"""Annotations, custom resources and routes of the chart."""

import json
import random
from copy import deepcopy
from typing import Any

import pytest

from consul_cluster.all_settings import Settings
from consul_cluster.cli.convert.stack_config import problems_with
from consul_cluster.cli.convert.trees import leaves
from tests.support.conversions import Converted, pod, resource, service

ACLS = "global: {acls: {manageSystemACLs: true}}"
HTTP = resource("ServiceDefaults", "web", protocol="http")
RULES = [
    {"backendRefs": [{"name": "web"}], "matches": [{"path": {"type": kind, "value": f"/{kind}"}}]}
    for kind in ("PathPrefix", "Exact")
]
PUBLIC = [
    *(pod(), service(), HTTP),
    resource(
        "Gateway",
        "api-gateway",
        gatewayClassName="consul",
        listeners=[{"port": 80, "protocol": "HTTP"}, {"port": 81, "protocol": "TCP"}],
    ),
    resource("HTTPRoute", "web", parentRefs=[{"name": "api-gateway"}], rules=RULES),
    resource("TCPRoute", "db", parentRefs=[{"name": "api-gateway"}], rules=[{"backendRefs": [{"name": "db"}]}]),
    resource(
        "ServiceIntentions", "x", destination={"name": "web"}, sources=[{"name": "api-gateway", "action": "allow"}]
    ),
]


@pytest.mark.parametrize(
    ("old", "new", "to_do"),
    [
        ({"transparent_proxy": "false"}, {"mesh": "true"}, ""),
        ({"connect_service_upstreams": "db:5432,a.svc:2000"}, {"mesh": "transparent, db:5432, a:2000"}, ""),
        ({"connect_service_upstreams": "db:5432:dc2"}, {}, "peer"),
        ({"connect_service_upstreams": "db:8080"}, {}, "free port"),
        ({"connect_service_upstreams": "db:5432,db:5433"}, {"mesh": "transparent, db:5432"}, "twice"),
        ({"connect_service_port": "admin"}, {"port": "9090"}, ""),
        (
            {"connect_service": "web,rpc", "connect_service_port": "81,82"},
            {"port": "port-81=81, port-82=82"},
            "one service",
        ),
        ({"transparent_proxy_exclude_inbound_ports": "9090"}, {"open-ports": "9090"}, ""),
        ({"service_metrics_port": "8080"}, {}, "open-ports"),
        ({"service_tags": r"a\,b,$POD_NAME", "service_meta_v": "1"}, {"tags": "\na,b", "meta": "v=1"}, "variable"),
        ({"sidecar_proxy_cpu_request": "2"}, {"envoy-resources": "requests.cpu=2, limits.cpu=2"}, ""),
        ({"sidecar_proxy_cpu_request": "much"}, {}, "refused"),
        ({"envoy_extra_args": "-l debug"}, {}, "envoy-extra-args"),
        ({"no_such_option": "1", "no_such_metrics": "1"}, {}, ""),
        ({"transparent_proxy_exclude_outbound_ports": "25"}, {}, "no outbound exclusions"),
        ({"transparent_proxy": "false", "transparent_proxy_exclude_outbound_ports": "25"}, {"mesh": "true"}, ""),
        ({"connect_service_upstreams": "db:5432:dc1,a.svc.dc1.dc:2000"}, {"mesh": "transparent, db:5432, a:2000"}, ""),
        ({"connect_service_upstreams": "db-sidecar-proxy:5432"}, {}, "remove this upstream"),
        ({"connect_service_upstreams": "db:15001"}, {}, "free port"),
        ({"transparent_proxy": "false", "connect_service_upstreams": "db:15001"}, {"mesh": "db:15001"}, ""),
    ],
)
def test_annotations(old: dict[str, str], new: dict[str, str], to_do: str) -> None:
    result = Converted(ACLS, pod(**old))
    assert result.annotations() == {"port": "8080", "mesh": "transparent", **new}
    assert to_do in result.to_do if to_do else not result.to_do


def test_the_service_keeps_its_name() -> None:
    result = Converted(pod(), service("front"))
    assert [result.named("Pod")["web"]["spec"]["serviceAccountName"]] == [*result.named("ServiceAccount")] == ["front"]
    assert "write an intention" in result.to_do


def test_the_defaults_of_the_values_apply() -> None:
    values = "connectInject: {default: true, transparentProxy: {defaultEnabled: false}}\nsyncCatalog: {enabled: true}"
    result = Converted(values, pod("db", connect_inject=""), pod(connect_inject="false"), service())
    assert [result.annotations(name=name)["mesh"] for name in ("db", "web")] == ["true", "false"]
    assert {result.annotations(name=name)["consul.hashicorp.com/connect-inject"] for name in ("db", "web")} == {"false"}
    assert result.annotations("Service") == {"service": "true"}
    assert result.config["serviceNamespaceSuffix"]
    assert Converted(values, result.manifests).manifests == result.manifests


def test_a_caller_of_a_second_port_lists_all_ports() -> None:
    store = pod("store", connect_service="store,rpc", connect_service_port="7001,7002")
    result = Converted(store, pod(connect_service_upstreams="rpc:1234"))
    assert result.annotations()["mesh"] == "transparent, store:7001, store:7002"
    assert "its own number" in result.to_do


def test_a_team_owns_a_name_without_pods() -> None:
    splits = [{"weight": 100, "service": "web", "namespace": "default", "requestHeaders": {"set": {"name": "a"}}}]
    result = Converted(pod(), resource("ServiceSplitter", "all", splits=splits))
    (text,) = result.named("ConfigMap")["all-service-splitter"]["data"].values()
    assert json.loads(text)["Splits"] == [{"Weight": 100, "Service": "web", "RequestHeaders": {"Set": {"name": "a"}}}]
    assert result.config["serviceLogins"] == ["shop/all", "shop/web"]


def test_a_rule_of_the_stack_takes_its_dependencies_along() -> None:
    result = Converted(pod(), HTTP, resource("ServiceRouter", "web", routes=[{"destination": {"service": "foreign"}}]))
    assert [each["Kind"] for each in result.config["configEntries"]] == ["service-defaults", "service-router"]
    assert not result.named("ConfigMap")


@pytest.mark.parametrize(("name", "key"), [("a", "partition"), ("*", "namespace")])
def test_an_unknown_key_does_not_widen_an_intention(name, key):
    sources = [{"name": name, key: "other", "action": "allow"}]
    result = Converted(pod(), resource("ServiceIntentions", "web", destination={"name": "web"}, sources=sources))
    assert "service-intentions" not in result.printed
    assert f"spec.sources.0.{key}" in result.to_do


def test_routes_become_a_gateway() -> None:
    result = Converted(*PUBLIC)
    listeners = [{"port": 80, "routes": [{"path": "/PathPrefix", "service": "web"}]}, {"port": 81, "service": "db"}]
    assert result.config["apiGateways"] == {"api": {"serviceType": "LoadBalancer", "listeners": listeners}}
    assert result.config["configEntries"][1]["Sources"] == [{"Name": "api_gateway", "Action": "allow"}]
    assert "spec.rules.1.matches.0.path.type" in result.to_do
    assert {each["apiVersion"] for each in result.objects} == {"v1"}


def test_a_converted_service_type_is_not_a_to_do() -> None:
    managed = {"serviceType": "NodePort", "deployment": {"defaultInstances": 3}}
    result = Converted(
        {"connectInject": {"apiGateway": {"manageExternalCRDs": True, "managedGatewayClass": managed}}}, *PUBLIC
    )
    assert result.config["apiGateways"]["api"]["serviceType"] == "NodePort"
    asked = [note.key for note in result.notes if note.needs_action and note.source == "0.yaml"]
    assert asked == ["connectInject.apiGateway.managedGatewayClass.deployment"]


@pytest.mark.parametrize(
    "metadata",
    [
        "\n  name: web\n  annotations:\n    # one\n    consul.hashicorp.com/connect-inject: 'true' # two",
        " {name: web, # one\n  annotations: {consul.hashicorp.com/connect-inject: 'true'}} # two",
        "\n  name: web # one\n  x: &a {consul.hashicorp.com/connect-inject: 'true'} # two\n  annotations: *a",
        "\n  name: web # one\n  annotations:\n    <<: {consul.hashicorp.com/connect-inject: 'true'} # two",
    ],
)
def test_comments_and_values_stay(metadata: str) -> None:
    result = Converted(f"apiVersion: v1\nkind: Pod\nmetadata:{metadata}\nspec:\n  x: [0644, 'on', '1e3', '# no']\n")
    assert result.annotations() == {"mesh": "transparent"}
    assert result.named("Pod")["web"]["spec"]["x"] == [0o644, "on", "1e3", "# no"]
    assert [result.manifests.count(each) for each in ("# one", "# two", "# no")] == [1, 1, 1]


def test_only_changed_lines_differ() -> None:
    head = "# Größe 📚\napiVersion: v1\nkind: Pod\nmetadata:\n  name:   web\n  annotations:\n    "
    tail = " # a\n\nspec: { serviceAccountName: web }\n"
    result = Converted(f"{head}consul.hashicorp.com/connect-inject: 'true'{tail}")
    assert result.manifests == f"{head}consul-cluster/mesh: transparent{tail}"


@pytest.mark.parametrize("seed", range(20))
def test_damaged_objects_convert_once(seed: int) -> None:
    choose = random.Random(seed).choice  # noqa: S311 - no secret
    other = pod("db", {"env": [{"name": "TOKEN", "value": "x"}]}, sidecar_proxy_cpu_limit="1", service_tags="a")
    objects = deepcopy([*PUBLIC, other, resource("ServiceResolver", "db", subsets={"a": {"filter": "b"}})])
    for _ in range(5):
        node: Any = choose(objects)
        keys, _ = choose([*leaves(node, in_lists=True)])
        *parents, last = (int(key) if key.isdigit() else key for key in keys[: choose(range(1, 9))])
        for key in parents:
            node = node[key]
        node[last] = choose([None, True, 7, "", "a\nb", [], ["a"], {}, {"a": 1}])
    result = Converted(*objects)
    Settings(**result.config).check_new_cluster()
    assert problems_with(result.config) == []
    assert Converted(f"---\n{result.manifests}").manifests == result.manifests


def test_a_host_that_no_listener_has_is_named():
    listener = {"port": 80, "protocol": "HTTP", "hostname": "shop.test"}
    gateway = resource("Gateway", "door", gatewayClassName="consul", listeners=[listener])
    route = resource(
        "HTTPRoute", "web", parentRefs=[{"name": "door"}], rules=RULES, hostnames=["shop.test", "myshop.test"]
    )
    result = Converted(pod(), service(), gateway, route)
    assert "spec.hostnames.1" in result.to_do
    assert "myshop" not in str(result.config)


@pytest.mark.parametrize(("name", "value"), [("DB_PASSWORD", "$2a$10$abc"), ("API_TOKEN", "{x9f"), ("PASS", "hunter2")])
def test_an_unusual_secret_moves_and_a_licence_label_stays(name, value):
    made = pod(container={"env": [{"name": name, "value": value}]})
    made["metadata"]["labels"]["license"] = "MIT"
    result = Converted(made)
    assert value not in result.printed
    assert "secretKeyRef" in result.manifests


def test_what_would_work_differently_is_a_to_do():
    several = pod(container={"args": ["db.virtual.consul"]}, connect_service="web,rpc", connect_service_port="81,82")
    jwt = resource("ServiceIntentions", "web", destination={"name": "web"}, jwt={"providers": [{"name": "a"}]})
    to_do = Converted("connectInject: {cni: {enabled: true}}", several, jwt).to_do
    assert [text for text in ("JWT and Permissions deny", "virtual names", "no CNI") if text not in to_do] == []


def test_without_the_injector_no_pod_joins_by_default():
    assert Converted("connectInject: {enabled: false, default: true}", pod(connect_inject="")).annotations() == {}


def test_a_value_that_the_sync_would_refuse_is_a_to_do():
    router = resource("ServiceRouter", "web", routes=[{"match": {"http": {"pathRegex": "/(?!a)"}}}])
    assert "allowed: a regular expression of RE2" in Converted(pod(), service(), HTTP, router).to_do
    unfinished = resource("ServiceIntentions", "web", destination={"name": "web"}, sources=[None])
    assert "the item null" in Converted(pod(), service(), unfinished).to_do
    for annotations, said in (
        ({"service_name": "no"}, "read as a boolean"),
        ({"service_meta_a": "ü" * 300}, "refused"),
    ):
        made = Converted(service(service_sync="true", **annotations))
        assert (made.annotations("Service"), said in made.to_do) == ({"service": "true"}, True)


@pytest.mark.parametrize(
    ("image", "is_old"),
    [
        ({"image": "consul:1.6.2"}, True),
        ({"image": "hashicorp/consul-enterprise:1.9.4-ent"}, True),
        ({"imageK8S": "hashicorp/consul-k8s:0.25.0"}, True),
        ({"image": "hashicorp/consul:1.10.0", "imageK8S": "hashicorp/consul-k8s:0.26.0"}, False),
        ({"image": "example/our-consul:1.0.0"}, False),
        ({"image": "consul:latest"}, False),
    ],
)
def test_an_old_chart_names_a_service_after_its_first_container(image: dict[str, str], is_old: bool) -> None:
    shopper = pod("shopper", {"name": "shopper", "ports": []}, connect_service_upstreams="till:7100")
    shopper["metadata"]["labels"] = {"app": "web"}
    result = Converted({"global": image}, pod(container={"name": "till"}), shopper, service("till"))
    accounts = [made["spec"]["serviceAccountName"] for made in result.named("Pod").values()]
    assert accounts == ["till", "shopper" if is_old else "till"]
    assert result.annotations(name="shopper")["mesh"] == ("till:7100" if is_old else "transparent, till:7100")
    assert ("after its first container" in result.printed, "declares no port" in result.to_do) == (is_old, not is_old)
    assert "the ServiceAccount till" in result.printed


@pytest.mark.parametrize(
    ("sync", "spec", "annotations", "to_do"),
    [
        ({}, {"type": "NodePort"}, {"service": "true"}, "spec.type"),
        ({}, {"type": "LoadBalancer", "externalIPs": ["192.0.2.1"]}, {"service": "true"}, "spec.externalIPs"),
        ({}, {"type": "LoadBalancer"}, {"service": "true", "address": "load-balancer"}, ""),
        ({"syncLoadBalancerEndpoints": True}, {"type": "LoadBalancer"}, {"service": "true"}, ""),
        ({"syncClusterIPServices": False}, {}, {}, ""),
    ],
)
def test_a_synced_service_keeps_its_addresses_or_says_so(
    sync: dict[str, bool], spec: dict[str, Any], annotations: dict[str, str], to_do: str
) -> None:
    made = service()
    result = Converted({"syncCatalog": {"enabled": True, **sync}}, made | {"spec": made["spec"] | spec})
    assert result.annotations("Service") == annotations
    assert to_do in result.to_do if to_do else not result.to_do


def test_the_last_flag_has_no_value():
    made = {"name": "app", "args": ["serve", "--skip-token"], "image": "example/kiosk:1"}
    plain = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "kiosk"}, "spec": {"containers": [made]}}
    result = Converted(plain)
    assert (result.objects, result.to_do) == ([plain], "")


def test_with_several_namespaces_each_name_gets_an_owner():
    other = pod("db")
    other["metadata"]["namespace"] = "bank"
    rule = resource("ServiceIntentions", "a", destination={"name": "*"}, sources=[{"name": "far", "action": "allow"}])
    result = Converted(pod(), other, rule)
    assert sorted(result.config["serviceLogins"]) == ["bank/db", "shop/web"]
    assert (
        "the name needs an owner: pass its pods, or add it to serviceLogins\n    2.yaml: ServiceIntentions/a: far"
        in result.to_do
    )
