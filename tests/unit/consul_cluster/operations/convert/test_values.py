"""The values of the charts become settings, or are named."""

import random
from functools import reduce
from typing import Any

import pytest

from consul_cluster.addons.helm_values import HELM_VALUES
from consul_cluster.all_settings import Settings
from consul_cluster.operations.convert.chart_values import convert_values
from consul_cluster.operations.convert.documents import Document
from consul_cluster.operations.convert.stack_config import problems_with
from consul_cluster.operations.convert.trees import leaves, merged, nested
from consul_cluster.operations.convert.yaml_text import dump
from tests.support.conversions import Converted

INGRESS = "ui: {ingress: {enabled: true, hosts: [{host: ui.example.com}]}}"


@pytest.mark.parametrize(
    ("values", "settings"),
    [
        ("USER-SUPPLIED VALUES:\nserver: {replicas: 5}", {"serverReplicas": 5}),
        ("USER-SUPPLIED VALUES:\nnull\n", {}),
        ('\ufeff{\r\n\t"server": {"replicas": 5}}', {"serverReplicas": 5}),
        ("server: {replicas: 1}\n---\nserver: {replicas: 5}", {"serverReplicas": 5}),
        (
            "global: {logJSON: yes}\nreplicaCount: 1\nconsul: {server: {replicas: 5}}",
            {"logJson": True, "serverReplicas": 5},
        ),
        ("server: {nodeSelector: 'disk: ssd'}", {"nodeSelector": {"disk": "ssd"}}),
        (
            "global: {imagePullSecrets: [{name: hub}], logLevel: WARN}",
            {"imagePullSecrets": ["hub"], "logLevel": "warn"},
        ),
        ("client: {enabled: false, logLevel: debug}", {}),
        ("global: {acls: {manageSystemACLs: false}}", {}),
        (INGRESS, {"ingressEnabled": True, "ingressHost": "ui.example.com"}),
        ("ingress: {hostname: ui.example.com}", {}),
        ("replicaCount: 5\npersistence: {size: 8Gi}", {"serverReplicas": 5, "storageSize": "8Gi"}),
        ("extraEnvVars: [{name: GOGC, value: 50}]", {"extraEnvironment": {"GOGC": "50"}}),
    ],
)
def test_values_become_settings(values: str, settings: dict[str, Any]) -> None:
    result = Converted(values)
    assert (result.config, result.to_do) == ({"environment": "development", "storageClass": "standard", **settings}, "")


@pytest.mark.parametrize(
    ("values", "reason"),
    [
        ("server: {replicas: 1}", "3, 5 or 7"),
        (INGRESS, "production"),
        ("ui: {service: {type: LoadBalancer}}", "closed in production"),
        ("global: {secretsBackend: {vault: {enabled: true}}}", "Vault is not supported"),
        ("localConfig: {connect: {ca_config: {address: x}}}", "Vault is not supported"),
        ("global: {federation: {enabled: true}}", "WAN federation is not supported"),
        ("localConfig: {retry_join_wan: [a]}", "WAN federation is not supported"),
        ("server: {annotations: 'a: {{ .Release.Name }}'}", "template"),
        ("server: {replica: 3}", "server.replica"),
        ("server: {replicas: 5}\nserver: {}", "twice"),
    ],
)
def test_other_values_are_named(values: str, reason: str) -> None:
    result = Converted(values, production=True)
    assert result.config == {"environment": "production", "storageClass": "standard"}
    assert reason in result.to_do


def test_a_refused_key_leaves_its_neighbors() -> None:
    result = Converted({"server": {"extraConfig": '{"bind_addr": "::", "dns_config": {"node_ttl": "5s"}}'}})
    assert result.config["serverConfig"] == {"dns_config": {"node_ttl": "5s"}}
    assert "server.extraConfig.bind_addr" in result.to_do


def test_the_servers_value_wins() -> None:
    result = Converted("global: {logLevel: warn}\nserver: {logLevel: debug}")
    assert result.config["logLevel"] == "debug"
    assert "global.logLevel" in result.to_do


def test_the_table_names_only_settings() -> None:
    named = {each.setting.partition(".")[0] for each in HELM_VALUES.values()}
    assert named <= {"", *(entry.key for entry in Settings.entries())}


@pytest.mark.parametrize("seed", range(20))
def test_each_key_is_carried_or_named(seed: int) -> None:
    choose = random.Random(seed).choice  # noqa: S311 - no secret
    samples = [
        None,
        True,
        False,
        3,
        1.5,
        "",
        "-",
        "a",
        "1Gi",
        "a: b",
        "[",
        ["a"],
        [{}],
        [{"name": "a"}],
        {"a": {"b": 1}},
    ]
    paths = (choose([*HELM_VALUES]) + choose(["", "", ".enabled", ".other"]) for _ in range(25))
    values = reduce(merged, (nested(path.split("."), choose(samples)) for path in paths))
    handled = [f"{each.key}." for each in convert_values([Document("values", dump(values), values, "")])]
    for keys, value in leaves(values):
        path = ".".join(keys) + "."
        assert any(path.startswith(key) or key.startswith(path) for key in handled), (path, value)
    assert problems_with(Converted(values, production=seed % 2 == 0).config) == []
