"""What the setting `chartNamespace` declares, and that the chart's values file fits it."""

import base64
from typing import Any

import pulumi
import pytest

from consul_cluster.basics.naming import Naming
from consul_cluster.resources.trust.dns_names import server_dns_names
from tests.support.chart_values import chart_values
from tests.support.graph import declare, production

CHART: dict[str, Any] = {"chart_namespace": "gateways"}
OWN = {"Namespace consul-chart", "Secret consul-chart", "SecretPatch consul-chart"}
VALUES = chart_values()


def files(**changes: Any) -> dict[str, str]:
    """Return the files in the chart's Secret."""
    data = declare(production(**CHART, **changes)).inputs["SecretPatch consul-chart"]["data"]["value"]
    return {name: base64.b64decode(content).decode() for name, content in data.items()}


def test_the_setting_adds_a_secret_in_the_charts_namespace_and_restarts_no_pod() -> None:
    before, after = declare(production()).inputs, declare(production(**CHART)).inputs
    assert after.keys() - before.keys() == OWN | {"ConfigMap consul-hooks"}
    assert after["Namespace consul-chart"]["metadata"] == {"name": "gateways"}
    for name in ("Secret consul-chart", "SecretPatch consul-chart"):
        assert after[name]["metadata"]["namespace"] == "gateways"
    for name in ("StatefulSet consul", "StatefulSet consul-client"):
        assert after[name] == before[name]


def test_a_stack_that_may_not_create_its_namespace_does_not_create_the_charts() -> None:
    declared = declare(production(**CHART, create_namespace=False))
    assert declared.of_kind("Namespace") == {}
    assert declared.inputs["Secret consul-chart"]["metadata"]["namespace"] == "gateways"


def test_the_clusters_namespace_is_refused() -> None:
    with pytest.raises(pulumi.RunError, match=r'chartNamespace = "consul" .* give the chart a namespace of its own'):
        declare(production(chart_namespace="consul"))


def test_the_chart_has_a_token_of_its_own() -> None:
    assert files()["token"] != declare(production(**CHART)).outputs["managementToken"]


def test_the_values_name_the_secret_and_its_files() -> None:
    name = declare(production(**CHART)).inputs["Secret consul-chart"]["metadata"]["name"]
    ca, token = VALUES["global"]["tls"]["caCert"], VALUES["global"]["acls"]["bootstrapToken"]
    assert ca["secretName"] == token["secretName"] == name
    assert files().keys() == {ca["secretKey"], token["secretKey"]}
    assert "CA CERTIFICATE" in files()[ca["secretKey"]]


def test_the_values_name_the_servers_of_a_default_stack() -> None:
    settings, servers = production(**CHART), VALUES["externalServers"]
    naming, declared = Naming("consul", settings.namespace), declare(settings).inputs
    ports = {port["name"]: port["port"] for port in declared["Service consul"]["spec"]["ports"]}
    assert (servers["httpsPort"], servers["grpcPort"]) == (ports["https"], ports["grpc-tls"])
    assert servers["hosts"] == [naming.host("consul")]
    assert servers["tlsServerName"] in server_dns_names(naming, settings)
    assert VALUES["global"]["datacenter"] == settings.datacenter


def test_the_values_give_the_anonymous_token_no_policy() -> None:
    assert VALUES["dns"] == {"enabled": False}
    assert "federation" not in VALUES["global"]
