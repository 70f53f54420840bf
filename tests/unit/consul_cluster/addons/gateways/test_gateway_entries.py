"""The settings of the gateways, and the config entries and tokens that follow from them."""

import json
import re
from ipaddress import ip_address
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from consul_cluster.addons.catalog.settings import host_and_port
from consul_cluster.addons.config_entries.stack_entries import stack_entries, unusable_entries
from consul_cluster.addons.gateways.gateway_entries import known_kinds, unusable_gateways
from consul_cluster.basics.naming import Naming
from consul_cluster.settings import SettingsError
from tests.support.add_ons import tokens_of
from tests.support.graph import production
from tests.support.parsed_settings import assert_refused, parse
from tests.support.settings import as_config

NAMING = Naming("consul", "consul")
MESH = {"clientNamespaces": ["shop"], "meshNamespaces": ["shop"], "registerPods": True}
HTTP = {"configEntries": [{"Kind": "service-defaults", "Name": "web", "Protocol": "http"}]}
ROUTE = {"Kind": "http-route", "Name": "more"}
WEB, DB = {"port": 80, "routes": [{"service": "web"}]}, {"port": 5432, "service": "db"}


def door(*listeners: dict[str, Any]) -> dict[str, Any]:
    return {"door": {"listeners": listeners}}


def problems(**settings: Any) -> str:
    parsed = parse(as_config(MESH | settings))
    return "\n".join(map(str, [*unusable_gateways(parsed), *unusable_entries(NAMING, parsed)]))


@pytest.mark.parametrize(
    ("key", "value", "message"),
    [
        ("apiGateways", {"mesh": {"listeners": [DB]}}, "not mesh or terminating"),
        ("apiGateways", door(DB, DB), "it is there twice"),
        ("apiGateways", door({"port": 80}), "neither routes nor service"),
        ("apiGateways", door(WEB | DB), "both routes and service"),
        ("apiGateways", door(DB | {"service": "consul"}), "other than consul"),
        ("apiGateways", door(WEB | {"routes": [{"service": "web"}] * 2}), "routes[0] has the same host and path"),
        ("apiGateways", door(WEB | {"routes": [{"service": "web", "host": "*.example.com"}]}), "without *"),
        ("apiGateways", door(WEB | {"routes": [{"service": "web", "host": "a.test:80"}]}), "write a.test"),
        ("apiGateways", door(), "1 to 20 listeners"),
        ("apiGateways", door(WEB | {"routes": [{"service": "web", "path": "/api/*"}]}), "without * or ?"),
        ("apiGateways", door(WEB | {"routes": [{"service": "web", "timeoutSeconds": -1}]}), "from 0 to 86400"),
        ("apiGateways", {"a": {"listeners": [DB], "externalTrafficPolicy": "Local"}}, "needs the serviceType"),
        ("apiGateways", {"a": {"listeners": [DB], "trustedProxies": ["10.0.0.1/8"]}}, "write 10.0.0.0/8"),
        ("gatewayPods", {"door": {"replicas": 0}}, "from 1 to 1000"),
        ("serviceNamespaceSuffix", True, "set registerServices"),
        ("terminatingGateway", {"consul": {}}, "other than consul"),
        ("terminatingGateway", {"db": {"caSecret": "ca"}}, "both serverName and caSecret"),
        *(("meshGatewayAddress", each, "without a port") for each in ("10.0.0.1:443", "10.0.0.256", "127.0.0.1")),
        *(
            ("externalServices", {"db": [each]}, "HOST:PORT")
            for each in ("db", "db:0", "fd00::5:80", "[::]:80", "localhost:80", "a/b:80")
        ),
    ],
)
def test_an_invalid_setting_is_one_error(key: str, value: Any, message: str) -> None:
    assert_refused(as_config(MESH), key, json.dumps(value))
    with pytest.raises(SettingsError, match=re.escape(message)):
        parse(as_config(MESH | {key: value}))


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({"apiGateways": door(WEB)}, 'routes[0].service = "web" cannot be used: its protocol is tcp'),
        ({"apiGateways": door(DB | {"service": "web"}), **HTTP}, "or write routes for it"),
        ({"apiGateways": door(DB | {"port": 20001})}, "use another port"),
        ({"apiGateways": door(DB), "meshNamespaces": []}, "set meshNamespaces"),
        ({"apiGateways": door(DB), "image": "hashicorp/consul:1.18.2"}, "need Consul 1.19"),
        *(
            ({"apiGateways": door(DB), "configEntries": [ROUTE | {"Parents": [parent]}]}, "SectionName: port-5432}")
            for parent in ({"Name": "door"}, {"Name": "door_gateway", "SectionName": "port-80"})
        ),
        ({"apiGateways": door(DB), "gatewayPods": {"door_gateway": {}}}, "no such gateway; it has door"),
        ({"intentions": {"db": ["door_gateway"]}}, "apiGateways has no door"),
        ({"intentions": {"db": ["terminating_gateway"]}}, "write the service that sends the request"),
        ({"apiGateways": door(DB | {"service": "default"})}, "no pod can register"),
        ({"meshGatewayAddress": "10.0.0.1"}, "no peer has exports"),
        (
            {"meshGatewayAddress": "10.0.0.1", "peers": {"a": {"namespace": "a", "exports": ["db"]}}},
            "peers.a.namespace",
        ),
    ],
)
def test_a_gateway_that_would_not_serve_is_refused(settings: dict[str, Any], message: str) -> None:
    assert message in problems(**settings)


def test_the_protocol_may_come_from_the_proxy_defaults() -> None:
    entries = [{"kind": "proxy-defaults", "config": {"protocol": "http"}}]
    assert problems(apiGateways=door(WEB), configEntries=entries, intentions={"db": ["door_gateway"]}) == ""


def test_no_gateway_leads_to_the_ui_in_production() -> None:
    external = {"ui": ["consul-ui.consul:8501"]}
    mesh = {"client_namespaces": ["shop"], "mesh_namespaces": ["shop"], "register_pods": True}
    (problem,) = unusable_gateways(production(**mesh, external_services=external, terminating_gateway=["ui"]))
    assert "Consul's UI" in problem.reason
    assert problems(externalServices=external, terminatingGateway=["ui"]) == ""


def test_a_route_adds_an_intention_unless_one_names_the_gateway() -> None:
    own = {"Kind": "service-intentions", "Name": "web", "sources": [{"name": "door_gateway", "action": "deny"}]}
    settings = {"apiGateways": door(WEB, DB), "intentions": {"db": ["web"]}, "configEntries": [own]}
    db, web = (each for each in stack_entries(parse(as_config(settings))) if each["Kind"] == "service-intentions")
    assert ([each["Name"] for each in db["Sources"]], web["sources"]) == (["web", "door_gateway"], own["sources"])


@pytest.mark.parametrize("written", [["db"], {"db": None}, {"db": {}}])
def test_the_terminating_gateway_may_write_only_its_services(written: Any) -> None:
    rules = tokens_of(parse(as_config({"terminatingGateway": written})))["gateway-terminating"].rules
    assert re.findall('(.*) { policy = "write" }', rules) == ['service "terminating_gateway"', 'service "db"']


def test_an_old_server_is_not_asked_for_a_kind_that_it_lacks() -> None:
    new, old = known_kinds("consul:1.19.0"), known_kinds("consul:1.19.0", "consul:1.18.2")
    assert {*new} - {*old} == {"file-system-certificate"}


@given(
    st.ip_addresses().filter(lambda ip: ip.is_global and not ip.is_multicast)
    | st.from_regex(r"([a-z0-9]{1,9}\.){0,3}[a-z]{1,9}", fullmatch=True),
    st.integers(1, 65535),
)
def test_an_address_has_its_host_and_port(host: Any, port: int) -> None:
    written = f"[{ip_address(host).exploded}]" if getattr(host, "version", 0) == 6 else host
    assert host_and_port(f"{written}:{port}") == (str(host), port)
