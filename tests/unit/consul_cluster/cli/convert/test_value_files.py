"""Only the values for Consul's chart become settings."""

import pytest

from consul_cluster.cli.convert.chart_values import chart_values
from consul_cluster.cli.convert.conversion import converted
from consul_cluster.cli.convert.documents import Document
from consul_cluster.cli.convert.yaml_text import load
from tests.support.conversions import Converted

INJECTED = "{consul.hashicorp.com/connect-inject: 'true'}"


@pytest.mark.parametrize(
    ("text", "to_do"),
    [
        (f"replicaCount: 5\npodAnnotations: {INJECTED}", "helm template"),
        (f"server: {{replicas: 5, annotations: {INJECTED}}}", "helm template"),
        ("server: {replicas: 5, ha: {enabled: true}}", "server.ha"),
        ("replicaCount: 5\nglobal: {datacenter: east}", "global.datacenter"),
        ("replicaCount: 5\nimage: {repository: example/shop}\nconnectInject: {enabled: true}", "0.yaml: image"),
        ("replicaCount: 5\nimage: {repository: prom/consul-exporter}", ""),
        ("replicaCount: 5\ndatabase: {}\nconsul: {address: here, enabled: true}", ""),
        ("web: {connectInject: true, replicaCount: 5}\nglobal: {storageClass: web}", ""),
        ("services: {registry: {image: 'hashicorp/consul:1.20.1'}}", ""),
        ("image: consul:1.20.1\nstages: [test]\ntest: {script: [make]}", ""),
        ('{"server": true, "datacenter": "east", "log_level": "warn"}', ""),
    ],
)
def test_other_files_are_left_out(text: str, to_do: str) -> None:
    result = Converted(text)
    assert result.config == {"environment": "development"}
    assert chart_values([Document("values", text, load(text), "")]) == {}
    assert to_do in result.to_do if to_do else not result.to_do
    assert "0.yaml" in result.printed
    assert "TLS" not in result.printed


def test_bitnamis_keys_do_not_count_for_hashicorps_chart() -> None:
    result = Converted("server: {storage: 2Gi}\nnodeSelector: {a: b}", "replicaCount: 5\nglobal: {storageClass: web}")
    assert result.config == {"environment": "development", "storageSize": "2Gi"}


@pytest.mark.parametrize(("name", "counts"), [("a/prod.yaml", True), ("b/consul.yaml", True), ("b/prod.yaml", False)])
def test_common_keys_count_only_near_consuls_values(name: str, counts: bool) -> None:
    result = converted({"a/values.yaml": b"global: {name: consul}", name: b"server: {replicas: 5}"}, "shop")
    assert ("serverReplicas" in result.settings) == counts
    assert any(note.needs_action for note in result.notes) != counts


def test_the_files_of_two_clusters_are_a_to_do() -> None:
    assert "another datacenter" in Converted("global: {datacenter: east}", "global: {datacenter: west}").to_do


def test_a_parent_chart_keeps_its_own_values() -> None:
    result = Converted("global: {stage: test}\nweb: {size: 2}\nconsul: {enabled: true, server: {replicas: 5}}")
    assert (result.config["serverReplicas"], result.to_do) == (5, "")
