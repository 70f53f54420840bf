"""The values of the charts become settings, or are named."""

import random
from functools import reduce
from typing import Any

import pytest

from consul_cluster.addons.helm_values import CONFIG_SETTINGS, HELM_VALUES
from consul_cluster.all_settings import Settings
from consul_cluster.cli.convert.chart_values import chart_values, convert_values
from consul_cluster.cli.convert.documents import Document
from consul_cluster.cli.convert.stack_config import problems_with
from consul_cluster.cli.convert.trees import leaves, merged, nested
from consul_cluster.cli.convert.yaml_text import dump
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
        ("image: {repository: bitnami/consul, tag: 1.20.2-debian-12-r3}", {"image": "hashicorp/consul:1.20.2"}),
        ("server: {replicas: 5, bootstrapExpect: 3}", {"serverReplicas": 5}),
        ('global: {logLevel: info}\nserver: {extraConfig: \'{"log_level": "ERR"}\'}', {"logLevel": "error"}),
        ("localConfig: {performance: {raft_multiplier: 3}, ui: true, server: true}", {"raftMultiplier": 3}),
        ("ui: {metrics: {enabled: true, baseURL: 'http://a.b:9090'}}", {"uiMetricsUrl": "http://a.b:9090"}),
        ("ui: {service: {type: NodePort, nodePort: {http: 30085}}}", {"uiServiceType": "NodePort"}),
        ("replicas: 5\nconfigmap: {client_addr: 0.0.0.0, log_json: true}", {"serverReplicas": 5, "logJson": True}),
        ("server: {extraConfig: {telemetry: {prometheus_retention_time: 1h}}}", {}),
        ("server: {extraConfig: '{ }'}", {}),
        ("server: {bootstrapExpect: 5}\nclient: {join: null}\nacls: {enabled: true}", {"serverReplicas": 5}),
        ("service: {type: LoadBalancer}", {"uiServiceType": "LoadBalancer"}),
        (
            "ui: {service: {type: LoadBalancer, annotations: 'a.io/internal: true'}}",
            {
                "uiServiceType": "LoadBalancer",
                "serviceMetadata": {"consul-ui": {"annotations": {"a.io/internal": "true"}}},
            },
        ),
    ],
)
def test_values_become_settings(values: str, settings: dict[str, Any]) -> None:
    result = Converted(values)
    assert (result.config, result.to_do) == ({"environment": "development", **settings}, "")


@pytest.mark.parametrize(
    ("values", "reason"),
    [
        ("server: {replicas: 1}", "3, 5 or 7"),
        (INGRESS, "production"),
        ("ui: {service: {type: LoadBalancer}}", "closed in production"),
        ("global: {secretsBackend: {vault: {enabled: true}}}", "not in Vault"),
        ("localConfig: {connect: {ca_config: {address: x}}}", "for Vault, set vaultCa"),
        ("global: {federation: {enabled: true}}", "WAN federation is not supported"),
        ("localConfig: {retry_join_wan: [a]}", "WAN federation is not supported"),
        ("server: {annotations: 'a: {{ .Release.Name }}'}", "template"),
        ("client: {hostNetwork: true}", "client.hostNetwork"),
        ("server: {replicas: 5}\nserver: {}", "twice"),
    ],
)
def test_other_values_are_named(values: str, reason: str) -> None:
    result = Converted(values, production=True)
    assert result.config == {"environment": "production", "storageClass": "standard"}
    assert reason in result.to_do


@pytest.mark.parametrize(
    "values",
    [
        "ui: {enabled: false, service: {type: LoadBalancer}}",
        "global: {enabled: false}\nui: {service: {type: LoadBalancer}}",
        "ui: {metrics: {enabled: '-', baseURL: 'http://a.b:9090'}, service: {enabled: true, port: {https: 443}}}",
        "global: {tls: {enabled: false, caCert: {secretName: ca}}, enterpriseLicense: {secretKey: key}}",
        "server: {exposeService: {type: NodePort}, ports: {serflan: {port: 8301}}}",
        "connectInject: {sidecarProxy: {concurrency: 2}, metrics: {defaultPrometheusScrapePort: 9000}}",
        "connectInject: {namespaceSelector: {matchExpressions: "
        "[{key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system]}]}}",
        "dns: {enabled: true, type: ClusterIP}\napiGateway: {enabled: true}\nsyncCatalog: {enabled: true, toK8S: true}",
        "containerPorts: {http: 8500}\npersistence: {accessModes: [ReadWriteOnce]}",
    ],
)
def test_what_is_off_or_a_default_needs_no_action(values: str) -> None:
    result = Converted(values)
    assert (result.config, result.to_do) == ({"environment": "development"}, "")


@pytest.mark.parametrize(
    "values",
    [
        "server: {limits: {requestLimits: {mode: enforcing, readRate: -1}}}",
        "server: {exposeService: {enabled: true}}",
        "server: {extraConfig: {telemetry: {statsd_address: 'HOST_IP:8125'}}}",
        "global: {enterpriseLicense: {secretName: licence}}",
        "connectInject: {namespaceSelector: 'matchLabels: {mesh: on}'}",
        "syncCatalog: {enabled: true, toConsul: false}",
        "ui: {metrics: {enabled: true}}",
        "ui: {metrics: {enabled: true, baseURL: 'http://graphs:9090'}}",
        "ui: {ingress: {enabled: true}}",
        "ui: {service: {type: LoadBalancer, additionalSpec: 'loadBalancerSourceRanges: [10.0.0.0/8]'}}",
        "ui: {service: {type: LoadBalancer, annotations: 'internal: {{ .Values.private }}'}}",
        "service: {type: LoadBalancer, annotations: {'no name': internal}}",
    ],
)
def test_what_is_on_and_not_carried_needs_action(values: str) -> None:
    result = Converted(values)
    assert result.config == {"environment": "development"}
    assert result.to_do


def test_a_copy_of_the_charts_file_needs_no_action_for_its_image_and_replicas() -> None:
    sections = {key: {"enabled": "-"} for key in ("client", "dns", "ui", "syncCatalog", "connectInject")}
    values = {"global": {"image": "consul:1.9.0", "imageK8S": "k8s:1"}, "server": {"replicas": 1}}
    assert not Converted(values | sections, production=True).to_do
    assert "global.image" in Converted(values).to_do


def test_a_node_port_gets_no_command() -> None:
    (note,) = (each for each in Converted("service: {type: NodePort, nodePort: 30085}").notes if "Port" in each.key)
    assert note.text == "no setting fixes the UI's node port, so Kubernetes chooses one"


def test_callers_always_learn_of_tls_and_acls() -> None:
    printed = Converted("server: {storage: 2Gi}").printed
    assert (printed.count("TLS is always on"), printed.count("ACLs are on")) == (1, 1)


def test_the_option_overrides_the_storage_class() -> None:
    result = Converted("server: {storageClass: old}", storage_class="new")
    assert (result.config["storageClass"], result.to_do) == ("new", "")


def test_older_names_count_for_the_manifests() -> None:
    values = {"apiGateway": {"enabled": True, "managedGatewayClass": {"serviceType": "ClusterIP"}}}
    found = chart_values([Document("values", dump(values), values, "")])
    assert found["connectInject"]["apiGateway"]["managedGatewayClass"] == {"serviceType": "ClusterIP"}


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
    named |= {each.partition(".")[0] for each in CONFIG_SETTINGS.values()}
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


def test_a_configuration_that_is_too_deep_is_a_to_do() -> None:
    assert "server.extraConfig" in Converted({"server": {"extraConfig": '{"a": ' * 1200 + "1" + " }" * 1200}}).to_do


@pytest.mark.parametrize(
    "path",
    [
        "server.replica",
        "server.service.type",
        "server.serviceAccount.create",
        "ui.port",
        "ui.ingress.className",
        "dns.port",
        "syncCatalog.prefix",
        "connectInject.apiGateway.managedGatewayClass.service.type",
    ],
)
def test_a_key_that_the_chart_ignores_gets_a_note(path: str) -> None:
    values = {"global": {"name": "consul"}, "syncCatalog": {"enabled": True}, "ui": {"ingress": {"enabled": True}}}
    (note,) = (note for note in Converted(merged(values, nested(path.split("."), "a"))).notes if note.key == path)
    assert (note.needs_action, "the chart ignores this key" in note.text) == (False, True)


@pytest.mark.parametrize(
    "path",
    [
        "server.persistentVolumeClaimRetentionPolicy",
        "global.trustedCAs",
        "dns.clusterIP",
        "syncCatalog.consulPrefix",
        "connectInject.apiGateway.managedGatewayClass.service.annotations",
    ],
)
def test_a_key_that_the_chart_reads_keeps_its_to_do(path: str) -> None:
    values = {"global": {"name": "consul"}, "syncCatalog": {"enabled": True}}
    assert path in Converted(merged(values, nested(path.split("."), "a"))).to_do


def test_the_pods_of_the_charts_sync_need_no_action() -> None:
    assert Converted("syncCatalog: {enabled: true, nodeSelector: 'a: b', priorityClassName: high}").to_do == ""


@pytest.mark.parametrize("client", [{"join": ["192.0.2.10"]}, {"exposeGossipPorts": True}])
def test_clients_of_outside_servers_cannot_join_them(client: dict[str, Any]) -> None:
    to_do = Converted({"global": {"enabled": False}, "client": {"enabled": True, **client}}).to_do
    assert ("runs its own servers, and cannot join others" in to_do, "serverAddresses" in to_do) == (True, False)


def test_an_exposed_service_also_publishes_the_api() -> None:
    to_do = Converted("server: {exposeService: {enabled: true, type: LoadBalancer}}").to_do
    assert [text for text in ("serverAddresses", "gRPC", "HTTP API", "uiServiceType") if text not in to_do] == []


def test_only_production_gets_a_guessed_storage_class() -> None:
    values = "server: {replicas: 3, storageClass: ''}"
    assert "torageClass: " not in Converted(values).printed
    result = Converted(values, production=True)
    assert (result.config["storageClass"], "kubectl get storageclass" in result.printed) == ("standard", True)


@pytest.mark.parametrize(
    ("path", "limit", "named"),
    [
        ("server.resources", "100Mi", "100Mi in serverResources is far below the default, 512Mi"),
        ("client.resources", "100Mi", "100Mi in clientResources is far below the default, 256Mi"),
        ("connectInject.sidecarProxy.resources", 50_000_000, "in envoyResources is far below"),
        ("server.resources", "256Mi", ""),
    ],
)
def test_a_low_memory_limit_is_named(path: str, limit: object, named: str) -> None:
    result = Converted(nested(path.split("."), {"limits": {"memory": limit}}))
    assert named in result.printed if named else "far below" not in result.printed
    assert result.to_do == ""


VAULT = """
global:
  secretsBackend:
    vault:
      enabled: true
      consulServerRole: consul-server
      ca: {secretName: vault-ca, secretKey: tls.crt}
      connectCA:
        address: https://vault.vault:8200
        authMethodPath: k8s
        rootPKIPath: connect_root/
        intermediatePKIPath: dc1/connect_inter/
        additionalConfig: |
          {}
"""


def test_the_values_for_vault_as_the_ca_become_the_setting():
    result = Converted(VAULT)
    assert result.config["vaultCa"] == {
        "address": "https://vault.vault:8200",
        "role": "consul-server",
        "rootPkiPath": "connect_root/",
        "intermediatePkiPath": "dc1/connect_inter/",
        "authPath": "k8s",
    }
    assert "two clusters cannot share this path" in result.to_do
    assert "vaultCa.caCertificate" in result.to_do
    assert "additionalConfig" not in result.to_do
    assert "not in Vault" not in result.to_do


@pytest.mark.parametrize(
    ("old", "new", "to_do"),
    [
        ("enabled: true", "enabled: false", ""),
        ("address: https://vault.vault:8200", "address: ''", "not in Vault"),
        ("consulServerRole: consul-server", "", "it lacks role"),
        ("https://vault.vault:8200", "'{{ .Values.vault }}'", "a URL without a path"),
    ],
)
def test_incomplete_values_for_vault_are_left_out(old, new, to_do):
    result = Converted(VAULT.replace(old, new))
    assert "vaultCa" not in result.config
    assert to_do in result.to_do if to_do else not result.to_do
