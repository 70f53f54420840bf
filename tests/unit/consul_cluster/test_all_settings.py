"""All settings together, and the rules between topics."""

import pytest

from consul_cluster.all_settings import Settings
from consul_cluster.settings import SettingsError
from tests.support.parsed_settings import assert_refused, parse

PRODUCTION = {"environment": "production"}
INGRESS = {"ingressEnabled": "true"}
BALANCED = {"serverAddresses": '["10.0.0.1", "10.0.0.2", "10.0.0.3"]'}


@pytest.mark.parametrize(
    ("others", "key", "value"),
    [
        pytest.param(PRODUCTION, "ingressEnabled", "true", id="an Ingress in production"),
        pytest.param({}, "serverAddresses", '["10.0.0.1"]', id="fewer addresses than servers"),
        pytest.param({}, "serverAddresses", '["::1", "::2", "::1"]', id="an address of two servers"),
        pytest.param({}, "outsideAgents", '{"vm": "10.0.0.1"}', id="an agent that cannot reach the servers"),
        pytest.param({}, "serverAddresses", '["::1", "::2", "::3"]', id="a loopback address"),
        pytest.param({}, "serverAddresses", '["a::1", "a::2", "10.0.0.3"]', id="IPv6 and IPv4"),
        pytest.param(BALANCED, "outsideAgents", '{"vm": "10.0.0.1"}', id="an agent with the address of a server"),
        pytest.param(BALANCED, "outsideAgents", '{"a": "10.1.0.1", "b": "10.1.0.1"}', id="agents with one address"),
        pytest.param({"clientNamespaces": '["web"]'}, "namespace", '"web"', id="a caller's namespace"),
        pytest.param(INGRESS, "ingressHost", '"server.dc1.consul"', id="the servers' name"),
        pytest.param(INGRESS, "ingressHost", '"consul.consul.svc"', id="a Service's name"),
        pytest.param(
            INGRESS | {"clusterDomain": "k8s.example.com"},
            "ingressHost",
            '"consul.consul.svc.k8s.example.com"',
            id="a Service's full name",
        ),
        pytest.param({}, "environment", '"staging"', id="an unknown environment"),
        pytest.param({}, "replicas", "3", id="an unknown key"),
    ],
)
def test_an_invalid_setting_is_one_error(others: dict[str, str], key: str, value: str) -> None:
    assert_refused(others, key, value)


def test_development_needs_only_a_place_for_its_data() -> None:
    settings = parse({})
    assert (settings.server_replicas, settings.client_replicas) == (3, 3)
    assert not settings.production


def test_an_ingress_requires_a_host() -> None:
    with pytest.raises(SettingsError) as raised:
        parse(INGRESS)
    assert [problem.key for problem in raised.value.problems] == ["ingressHost"]


def test_every_setting_is_documented() -> None:
    entries = Settings.entries()
    assert [entry.name for entry in entries] == list(Settings.model_fields)
    for entry in entries:
        assert entry.setting.purpose
        assert entry.setting.allowed
        assert entry.setting.change.effect


@pytest.mark.parametrize(
    ("key", "value", "path"),
    [
        ("serverResources", '{"requests": {"cpu": 500}}', ""),
        ("clientResources", '{"requests": {"cpu": "500"}}', ""),
        ("sidecars", '[{"name": "a", "image": "a:1.0", "resources": {"requests": {"cpu": 500}}}]', "[0].resources"),
    ],
)
def test_only_a_running_cluster_keeps_a_cpu_request_without_its_unit(key: str, value: str, path: str) -> None:
    settings = parse({key: value})
    with pytest.raises(SettingsError) as refused:
        settings.check_new_cluster()
    assert f'{key}{path}.requests.cpu = "500" cannot be used: a number without a unit' in str(refused.value)


@pytest.mark.parametrize(
    "value", ['{"requests": {"cpu": 99}, "limits": {"cpu": 128}}', '{"requests": {"cpu": "128000m"}}']
)
def test_a_server_may_have_many_cores(value: str) -> None:
    assert list(parse({"serverResources": value}).doubtful()) == []
