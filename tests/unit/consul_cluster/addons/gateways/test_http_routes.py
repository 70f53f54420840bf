"""What the stack adds to the routes of API gateways, and what it warns of."""

import math
from copy import deepcopy

import pytest
from hypothesis import given
from hypothesis import strategies as st

from consul_cluster.addons.config_entries.stack_entries import stack_entries
from consul_cluster.addons.gateways.gateway_warnings import gateway_warnings
from consul_cluster.addons.gateways.service_entries import ServiceEntries, as_timeout, seconds_of
from consul_cluster.basics.naming import Naming
from consul_cluster.cli.explain.gateway_steps import timeout_step
from consul_cluster.settings import SettingsError
from tests.support.parsed_settings import parse
from tests.support.settings import as_config

ROUTER = {"Kind": "service-router", "Name": "web"}
RESOLVER = {"Kind": "service-resolver", "Name": "web"}
DEFAULTS = {"Kind": "service-defaults", "Name": "web"}
PROXIED = {"serviceType": "NodePort", "trustedProxies": ["10.0.0.0/20"]}
TLS = {"terminatingGateway": {"web": {"serverName": "a.test", "caSecret": "ca"}}}


def settings(*entries, seconds=0, door=(), **others):
    listener = {"port": 80, "routes": [{"service": "web", "timeoutSeconds": seconds}]}
    return parse(
        as_config({"apiGateways": {"door": dict(door, listeners=[listener])}, "configEntries": entries, **others})
    )


def written(kind, *entries, **others):
    return [each for each in stack_entries(settings(*entries, **others)) if each["Kind"] == kind]


def route(*rules, parent="door_gateway"):
    return {"Kind": "http-route", "Name": "a", "parents": [{"name": parent}], "rules": [*rules]}


@pytest.mark.parametrize(
    ("entries", "seconds", "expected"),
    [
        ([], 0, {}),
        ([RESOLVER | {"request_timeout": "1m30s"}], 0, {"RequestTimeout": 90}),
        ([RESOLVER | {"RequestTimeout": "1h"}], 0, {"RequestTimeout": 3600, "IdleTimeout": 3600}),
        ([RESOLVER | {"RequestTimeout": "1h"}], 15, {"RequestTimeout": 15}),
        ([RESOLVER | {"RequestTimeout": "-1s"}], 0, {"RequestTimeout": math.inf, "IdleTimeout": math.inf}),
        ([DEFAULTS | {"LocalRequestTimeoutMs": 60000}], 0, {"RequestTimeout": 60}),
        ([{"Kind": "proxy-defaults", "Config": {"local_request_timeout_ms": 60000}}], 0, {"RequestTimeout": 60}),
        ([ROUTER | {"Routes": [{"Destination": {"RequestTimeout": "2m"}}]}], 0, {"RequestTimeout": 120}),
        ([ROUTER | {"Routes": [{"Destination": {"RequestTimeout": "1s"}}]}], 0, {}),
    ],
)
def test_the_time_out_of_a_route(entries, seconds, expected):
    filters = written("http-route", *entries, seconds=seconds)[0]["Rules"][0]["Filters"]
    assert {key: seconds_of(value) for key, value in filters.get("TimeoutFilter", {}).items()} == expected


@pytest.mark.parametrize("seconds", ["30s", 0.5, -1, 86401])
def test_a_wrong_time_out_is_refused_with_the_range(seconds):
    with pytest.raises(SettingsError, match=r"timeoutSeconds = .* a whole number from 0 to 86400"):
        settings(seconds=seconds)


def test_an_own_route_keeps_its_filters():
    own = {"headers": [{"set": {"X-Real-IP": "%REQ(cf-connecting-ip)%"}}], "timeout_filter": {"request_timeout": "5s"}}
    parsed = settings(route({"services": [{"name": "web"}], "filters": own}), RESOLVER | {"RequestTimeout": "1h"})
    before = deepcopy(parsed.config_entries)
    (filters,) = (each["rules"][0]["filters"] for each in stack_entries(parsed) if each["Name"] == "a")
    assert [*filters["headers"].pop(0)["Set"]] == ["x-forwarded-for"]
    assert (filters, parsed.config_entries) == (own, before)


@pytest.mark.parametrize("entry", [route({}, parent="other"), route("a", 1, {"Filters": [1]})])
def test_other_and_malformed_routes_stay_as_they_are(entry):
    assert written("http-route", entry)[0]["rules"] == entry["rules"]


def test_a_splitter_is_added_only_where_the_gateway_would_answer_503():
    subset, own = RESOLVER | {"DefaultSubset": "a"}, {"Kind": "service-splitter", "Name": "web", "Splits": []}
    assert written("service-splitter", ROUTER, RESOLVER) == written("service-splitter", subset) == []
    assert [each["Splits"] for each in written("service-splitter", ROUTER, subset)] == [[{"Weight": 100}]]
    assert [each["Splits"] for each in written("service-splitter", ROUTER, subset, own)] == [[]]


@pytest.mark.parametrize(
    ("entries", "others", "message"),
    [
        ([ROUTER], {}, "ignores the service-router of web"),
        ([], {"door": PROXIED}, ""),
        ([], {"door": PROXIED | {"trustedProxies": ["::/0"]}}, "with ::/0, a visitor"),
        ([], {"door": PROXIED | {"externalTrafficPolicy": "Cluster"}}, "Write Local"),
        ([], {"seconds": 60}, "after 15 s. Raise LocalRequestTimeoutMs"),
        ([DEFAULTS | {"LocalRequestTimeoutMs": 60000}], {"seconds": 60}, ""),
        ([], TLS | {"externalServices": {"web": ["a.test:443"]}}, "the caller's Host instead of a.test"),
        ([DEFAULTS | {"Protocol": "tcp"}], TLS | {"externalServices": {"web": ["a.test:443"]}}, ""),
        ([], {"terminatingGateway": ["db"], "externalServices": {"db": ["a.test:1", "10.0.0.1:1"]}}, "one host name"),
        ([], {"serviceMetadata": {"consul-door-gateway": {"annotations": {"a.io/proxy-protocol": "*"}}}}, "PROXY"),
        ([], {"serviceMetadata": {"consul-door-gateway": {"annotations": {"a.io/proxy-protocol": "false"}}}}, ""),
    ],
)
def test_the_preview_names_what_consul_cannot_do(entries, others, message):
    warnings = gateway_warnings(Naming("consul", "consul"), settings(*entries, **others))
    assert [message in each for each in warnings] == ([True] if message else [])


@pytest.mark.parametrize(
    ("nanoseconds", "count", "fails"), [(0, 0, True), (2e9, 0, False), (2e9, 1, True), (6e10, 1, False)]
)
def test_explain_finds_a_route_that_ends_requests_too_early(nanoseconds, count, fails):
    rules = [{"Filters": {"TimeoutFilter": {"RequestTimeout": nanoseconds}}}]
    assert bool(timeout_step("web", rules, ServiceEntries([RESOLVER | {"RequestTimeout": "1m"}]), count)[1]) is fails


def test_explain_accepts_a_short_route_beside_one_with_the_default():
    rules = [{"Filters": {}}, {"Filters": {"TimeoutFilter": {"RequestTimeout": 2e9}}}]
    text, remedy = timeout_step("web", rules, ServiceEntries([]), 0)
    assert ("is 2 s or 15 s" in text, remedy) == (True, "")


@given(st.integers(0, 999), st.integers(0, 999), st.integers(1, 99999))
def test_a_time_out_is_the_sum_of_its_parts(hours, minutes, milliseconds):
    seconds = seconds_of(f"{hours}h{minutes}m{milliseconds / 1000}s")
    assert seconds == pytest.approx(hours * 3600 + minutes * 60 + milliseconds / 1000)
    assert seconds_of(as_timeout(seconds)) == pytest.approx(seconds)


@given(st.text("0123456789.-+hmsn ") | st.floats() | st.integers() | st.none())
def test_any_value_has_a_time(value):
    assert seconds_of(value) >= 0
