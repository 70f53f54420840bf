"""Settings as people write them: each is the same as the clean form, or the message names what is wrong.

The values are the texts that Pulumi makes of a stack's YAML, where `1.10` is `1.1` and a date is a time.
"""

import json
from base64 import b64encode
from typing import Any

import pytest

from consul_cluster.all_settings import Settings
from consul_cluster.settings import SettingsError
from tests.support.own_ca import own_ca
from tests.support.settings import PRODUCTION, as_config

DEVELOPMENT = {"environment": "development", "storageClass": "", "storageNodes": ["node-1", "node-2", "node-3"]}
TOLERATION = {"key": "a", "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 60}
OWN = own_ca()
SNAPSHOTS = {"snapshotClaim": "snapshots"}


def parse(**values: Any) -> Settings:
    """Return a production stack's settings, as a new cluster may have them."""
    settings = Settings.parse(as_config(PRODUCTION | values))
    settings.check_new_cluster()
    return settings


def message(**values: Any) -> str:
    """Return the message of a single problem."""
    with pytest.raises(SettingsError) as raised:
        parse(**values)
    (problem,) = raised.value.problems
    return str(problem)


@pytest.mark.parametrize(
    ("written", "meant"),
    [
        ({"createNamespace": "no"}, {"createNamespace": False}),
        ({"logJson": "True"}, {"logJson": True}),
        ({"logJson": '"on"'}, {"logJson": True}),
        ({"caKeys": ["1"]}, {"caKeys": [1]}),
        ({"clientReplicas": '"5"'}, {"clientReplicas": 5}),
        (
            {"tolerations": [TOLERATION | {"tolerationSeconds": "60", "effect": "noexecute"}]},
            {"tolerations": [TOLERATION]},
        ),
        ({"storageSize": "20Gi "}, {"storageSize": "20Gi"}),
        ({"storageSize": "20Gi\n"}, {"storageSize": "20Gi"}),
        ({"clientNamespaces": [" web"]}, {"clientNamespaces": ["web"]}),
        ({"clientNamespaces": [123]}, {"clientNamespaces": ["123"]}),
        ({"logLevel": "INFO"}, {"logLevel": "info"}),
        ({"clientKind": "daemonset"}, {"clientKind": "DaemonSet"}),
        ({"clientResources": {"requests": {"cpu": 0.5}}}, {"clientResources": {"requests": {"cpu": "0.5"}}}),
        ({"clusterDomain": "K8s.Example.com"}, {"clusterDomain": "k8s.example.com"}),
        (
            {"snapshotUrl": "HTTPS://S3.Example.com/Backups/", "snapshotCredentials": "s3"},
            {"snapshotUrl": "https://s3.example.com/Backups", "snapshotCredentials": "s3"},
        ),
        (SNAPSHOTS | {"snapshotSchedule": "@daily"}, SNAPSHOTS | {"snapshotSchedule": "0 0 * * *"}),
        ({"nodeAddresses": ["10.0.0.7"]}, {"nodeAddresses": ["10.0.0.7/32"]}),
        ({"extraEnvironment": {"DEBUG": True, "LEVEL": 7}}, {"extraEnvironment": {"DEBUG": "true", "LEVEL": "7"}}),
        ({"clientNamespaces": ""}, {"clientNamespaces": []}),
        ({"clientNamespaces": "[web, no]"}, {"clientNamespaces": ["web", "no"]}),
        ({"nodeSelector": "disk: ssd\n"}, {"nodeSelector": {"disk": "ssd"}}),
        ({"tolerations": "- key: a\n  operator: Exists\n"}, {"tolerations": [{"key": "a", "operator": "Exists"}]}),
    ],
    ids=str,
)
def test_what_is_clear_is_the_same_as_the_clean_form(written: dict[str, Any], meant: dict[str, Any]) -> None:
    assert parse(**written) == parse(**meant)


def test_host_names_have_no_case() -> None:
    shown = parse(**DEVELOPMENT, ingressEnabled=True, ingressHost="Consul.Example.com")
    assert shown.ingress_host == "consul.example.com"


def test_a_certificate_may_be_written_in_any_way_that_keeps_it() -> None:
    pem = OWN.chain
    written = [pem, b64encode(pem.encode()).decode(), pem.replace("\n", "\\n"), pem.replace("\n", " ")]
    keys = {"caPrivateKeys": {"1": OWN.key}}
    read = {parse(caCertificates={"1": each}, **keys).ca_certificates["1"].strip() for each in written}
    assert read == {pem.strip()}


@pytest.mark.parametrize(
    ("written", "named"),
    [
        ({"nodeSelector": {"version": 1.1}}, ["nodeSelector.version = 1.1", "quotes"]),
        ({"extraEnvironment": {"RELEASED": "2024-01-01 00:00:00 +0000 UTC"}}, ["extraEnvironment.RELEASED", "quotes"]),
        ({"extraEnvironment": {"ID": 12345678901234567000}}, ["extraEnvironment.ID", "quotes"]),
        ({"datacenter": "2024-01-01 00:00:00 +0000 UTC"}, ["datacenter", "quotes"]),
        ({"clientReplicas": ""}, ["clientReplicas", "no value"]),
        ({"clientReplicas": True}, ["clientReplicas = true", "a number"]),
        ({"serverResources": {"requests": {"memory": "512MB"}}}, ["requests.memory", "512MB", "512Mi"]),
        ({"serverResources": {"requests": {"cpu": 500}}}, ["requests.cpu", "500m"]),
        ({"serverResources": {"request": {"cpu": "1"}}}, ["serverResources.request ", "no such key"]),
        ({"storageSize": "10 gb"}, ["storageSize", "10 gb", "10Gi"]),
        ({"nodeAddresses": ["10.0.1.5/16"]}, ["nodeAddresses[0]", "10.0.0.0/16"]),
        ({"clientNamespaces": "web"}, ["clientNamespaces", "[web]"]),
        ({"clientNamespaces": "web, shop"}, ["clientNamespaces", "[web, shop]"]),
        ({"envoyResources": {"requests": {"cpu": 2}, "limits": {"cpu": 1}}}, ["cpu, 2, is above its limit, 1"]),
        ({"intentions": {"db": None}}, ["intentions.db", "(not set)", "allowed: "]),
        ({"clientNamespaces": {"web": ""}}, ["clientNamespaces cannot", "it is a map"]),
        ({"extraEnvironment": [{"name": "A", "value": "hidden"}]}, ["extraEnvironment cannot", "it is a list"]),
        ({"clientNamespaces": ["web", "consul"]}, ["clientNamespaces = ", "the namespace of the cluster"]),
        ({"recursors": ["::"]}, ["recursors[0]"]),
        ({"serviceTokens": ["3f1b2c4d-1111-2222-3333-444455556666"]}, ["serviceTokens[0]", "not its token"]),
        ({"extraEnvironment": ["TZ=UTC"]}, ["extraEnvironment cannot be used: it is a list; allowed: a map"]),
        ({"nodeSelector": {"a b": "c"}}, ['nodeSelector["a b"] cannot be used; allowed: a key']),
        ({"certificateValidityHours": 500}, ["certificateValidityHours = 500", "certificateRenewalHours", "450"]),
        ({"caValidityHours": 1000}, ["caValidityHours = 1000", "certificateValidityHours is 8760"]),
        ({"datacenter": "münchen"}, ["münchen"]),
        (SNAPSHOTS | {"snapshotSchedule": "0 3 31 2 *"}, ["never"]),
        ({"extraEnvironment": {"A": "x" * 200_000}}, ["extraEnvironment.A", "131071"]),
        ({"sidecars": [{"name": "a", "image": "a:1", "args": ["x" * 131_072]}]}, ["sidecars[0].args[0]", "131071"]),
        ({"serviceTokens": [f"a-{number}" for number in range(5000)]}, ["serviceTokens", "5000", "2000"]),
        ({"serverConfig": {"a": "x" * 2_000_000}}, ["serverConfig", "at most 300 KiB"]),
        ({"storageNodes": ["a"], "storageClass": ""}, ["storageNodes", "1 nodes", "serverReplicas = 3"]),
    ],
    ids=lambda value: str(value)[:80],
)
def test_a_message_has_what_is_wrong_and_nothing_long(written: dict[str, Any], named: list[str]) -> None:
    text = message(**written)
    assert [each for each in named if each not in text] == []
    assert len(text) < 300


def test_one_wrong_entry_of_many_is_named_alone() -> None:
    tokens = [f"a-{number}" for number in range(2000)]
    tokens[1234] = "Service-1234"
    text = message(serviceTokens=tokens)
    assert text.startswith('consul-cluster:serviceTokens[1234] = "Service-1234" cannot be used; allowed: lower-case')
    assert len(text) < 250


@pytest.mark.parametrize(
    ("key", "likely"),
    [
        *(
            ("serverreplicas", "serverReplicas"),
            ("server_replicas", "serverReplicas"),
            ("serverReplica", "serverReplicas"),
        ),
        *(
            ("storageclass", "storageClass"),
            ("caPrivateKey", "caPrivateKeys"),
            ("consul:serverReplicas", "serverReplicas"),
        ),
        *(("server.replicas", "serverReplicas"), ("global.datacenter", "datacenter"), ("server", "storageClass")),
        *(("ui.ingress.hosts", "ingressHost"), ("consul-cluster", "storageClass")),
    ],
)
def test_an_unknown_key_names_the_likely_one_and_not_its_value(key: str, likely: str) -> None:
    inside = "storageClass" if key in ("server", "consul-cluster") else "1"
    text = message(**{key: {inside: "LS0tLS1CRUdJTiBQUk"}})
    assert f"consul-cluster:{likely}" in text
    assert "LS0t" not in text
    assert ("docs/how-to/convert.md" in text) == (key.partition(".")[0] in ("server", "global", "ui"))


STACK = {f"consul-cluster:{key}": value for key, value in as_config(PRODUCTION).items()}


@pytest.mark.parametrize("key", ["consul:serverReplicas", "consul_cluster:serverReplicas", "Consul-Cluster:replicas"])
def test_a_key_of_a_project_that_does_not_exist_is_refused(key: str) -> None:
    with pytest.raises(SettingsError, match=f"{key} .* consul-cluster:serverReplicas"):
        Settings.of_stack(STACK | {key: "5"}, [])


def test_the_configuration_of_providers_and_other_projects_is_left_alone() -> None:
    others = {
        "kubernetes:namespace": "a",
        "azure-native:environment": "public",
        "web:colour": "red",
        "pulumi:tags": "{}",
    }
    assert Settings.of_stack(STACK | others, []) == Settings.of_stack(STACK, [])


def test_the_project_may_have_another_name() -> None:
    renamed = {key.replace("consul-cluster:", "my-consul:"): value for key, value in STACK.items()}
    assert Settings.of_stack(renamed, [], "my-consul") == Settings.of_stack(STACK, [])
    like_a_provider = {key.replace("my-", "azure-"): value for key, value in renamed.items()}
    assert Settings.of_stack(like_a_provider, [], "azure-consul") == Settings.of_stack(STACK, [])
    for key, value, message in (
        ("my-consul:serverReplicas", "4", "^my-consul:serverReplicas = 4 cannot be used"),
        ("my-consul:serverReplics", "5", "^my-consul:serverReplics .* Did you mean my-consul:serverReplicas"),
        ("consul-cluster:serverReplicas", "4", "^consul-cluster:serverReplicas = 4 cannot be used"),
    ):
        with pytest.raises(SettingsError, match=message):
            Settings.of_stack(renamed | {key: value}, [], "my-consul")


def test_a_renamed_project_reads_the_original_keys_unless_it_has_its_own() -> None:
    defaults = as_config({each.key: "" if each.required else each.default_value() for each in Settings.entries()})
    config = {f"my-consul:{key}": value for key, value in defaults.items()} | STACK
    config |= {"consul-cluster:clientReplicas": "5", "consul-cluster:logLevel": "warn", "my-consul:logLevel": "debug"}
    settings = Settings.of_stack(config, ["consul-cluster:clientReplicas"], "my-consul")
    assert (settings.client_replicas, settings.log_level, [*settings.secrets]) == (5, "debug", ["clientReplicas"])
    assert {*settings.origin.inherited_keys} == {"clientReplicas", *(key.partition(":")[2] for key in STACK)}


def test_a_running_cluster_keeps_what_yaml_may_have_changed() -> None:
    settings = Settings.parse(as_config(PRODUCTION | {"nodeSelector": {"version": 1.5}, "clientReplicas": ""}))
    assert (settings.node_selector, settings.client_replicas) == ({"version": "1.5"}, 3)
    assert sorted(problem.key for problem in settings.doubtful()) == ["clientReplicas", "nodeSelector"]


def test_a_doubtful_secret_is_reported_without_its_value() -> None:
    config = as_config(PRODUCTION | {"extraEnvironment": {"RATIO": 1234.5}})
    (problem,) = Settings.parse(config, ["extraEnvironment"]).doubtful()
    assert (problem.value, problem.path) == ("[secret]", "")
    assert problem.reason.endswith("put it in quotes")


@pytest.mark.parametrize(
    ("key", "value", "secret"),
    [
        ("uiMetricsUrl", "http://admin:hunter2secret@prometheus.monitoring:9090", "hunter2"),
        ("gossipKeys", "pUqJrVyVRw5jsaYTkM/oRiQfMGPwaY4B2h5zGJpzu5s=", "pUqJ"),
        ("snapshotCredentials", "[default]\naws_secret_access_key = hunter2secret\n", "hunter2"),
        ("extraEnvironment", [{"name": "DB_PASSWORD", "value": "hunter2secret"}], "hunter2"),
        ("datacenter", "3F1B2C4D-1111-2222-3333-444455556666", "3F1B"),
    ],
)
def test_what_looks_like_a_secret_is_not_shown(key: str, value: Any, secret: str) -> None:
    assert secret not in message(**{key: value})


def test_secrets_are_in_no_message_and_no_reason() -> None:
    config = as_config(PRODUCTION | {"extraEnvironment": {"A": "x" * 200_000}, "clientNamespaces": "hunter2"})
    config |= {"serviceLogins": json.dumps(["hunter3/web"])}
    with pytest.raises(SettingsError) as raised:
        Settings.parse(config, config.keys())
    assert "hunter" not in str(raised.value)
    assert "xxx" not in str(raised.value)


@pytest.mark.parametrize(
    ("arguments", "named"),
    [
        ({"storage_size": "10GB", "server_replicas": 4}, ["storage_size", "10GB", "server_replicas = 4"]),
        ({"serverreplicas": 5}, ["server_replicas"]),
        ({"client_namespaces": "web"}, ["client_namespaces", '["web"]']),
        ({"certificate_validity_hours": 720}, ["certificate_validity_hours", "certificate_renewal_hours"]),
    ],
)
def test_a_program_gets_the_same_lines_with_the_names_of_arguments(arguments: Any, named: list[str]) -> None:
    with pytest.raises(SettingsError) as raised:
        Settings(environment="production", storage_class="standard", **arguments)
    assert [each for each in named if each not in str(raised.value)] == []
    assert "pydantic" not in str(raised.value)
