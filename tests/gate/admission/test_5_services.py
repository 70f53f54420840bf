"""The policies for annotated Services, and the example that reserves the names of the official chart."""

import json

import pytest

from tests.support.annotation_cases import META_CASES, REFUSED_ON_SERVICES, TAG_CASES, pairs
from tests.support.applications import account
from tests.support.chart_values import chart_values
from tests.support.services import service


@pytest.mark.parametrize(("key", "value"), pairs(REFUSED_ON_SERVICES))
def test_a_bad_value_is_refused_with_its_name(apps, key, value):
    said = apps.refusal(service("web", **{key: value}))
    assert f"annotation consul-cluster/{key} = {json.dumps(value)} cannot be used" in said


@pytest.mark.parametrize(("key", "cases"), [("tags", TAG_CASES), ("meta", META_CASES)])
def test_what_the_sync_can_read_is_accepted(apps, key, cases):
    for text, _ in cases:
        assert apps.refusal(service("web", **{key: text})) == ""


def test_other_mistakes_are_named(apps):
    assert apps.warnings(service("web")) == ""
    alias = service("web") | {"spec": {"type": "ExternalName", "externalName": "example.com"}}
    assert "use the setting externalServices" in apps.refusal(alias)
    assert 'service = "true" cannot be used' in apps.refusal(service("vault"))
    assert "consul-cluster/tag is ignored" in apps.warnings(service("web", tag="a"))
    unmarked = service("web", port="80")
    del unmarked["metadata"]["annotations"]["consul-cluster/service"]
    assert "is not registered with Consul" in apps.warnings(unmarked)


def test_the_suffix_counts_for_the_length_of_a_name(apps, bank):
    assert apps.refusal(service("a" * 60)) == ""
    assert "a shorter name than" in bank.refusal(service("a" * 60))


def test_the_example_keeps_the_controllers_name_to_the_charts_namespace(kubernetes, apps):
    controller = f"{chart_values()['global']['name']}-connect-injector"
    assert "are reserved" in apps.refusal(account(controller))
    assert "are reserved" in apps.refusal(account("web", **{"consul.hashicorp.com/service-name": controller}))
    assert apps.refusal(account("web")) == ""
    kubernetes.apply("consul-gateways")
    assert kubernetes.dry_run("consul-gateways", account(controller)).refusal == ""
