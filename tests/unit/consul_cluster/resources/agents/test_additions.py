"""What the cluster's owner adds to the agents' pods and to Consul's configuration."""

import json
from typing import Any

import pytest
from pulumi import RunError

from consul_cluster.all_settings import Settings
from consul_cluster.resources.consul.agent_config import CLIENT_FILE, SERVER_FILE
from consul_cluster.settings import OWN_VARIABLES
from tests.support.add_ons import configs_of
from tests.support.graph import Inputs, declare, development, production
from tests.support.settings import ADDITIONS, DEVELOPMENT, as_config


def templates(settings: Settings) -> dict[str, Inputs]:
    """Return the pod templates of the two StatefulSets."""
    return {name: item["spec"]["template"] for name, item in declare(settings).of_kind("StatefulSet").items()}


def test_the_pods_have_the_additions() -> None:
    recorder = declare(Settings.parse(as_config(DEVELOPMENT | ADDITIONS)))
    for stateful_set in recorder.of_kind("StatefulSet").values():
        metadata, spec = stateful_set["spec"]["template"]["metadata"], stateful_set["spec"]["template"]["spec"]
        assert metadata["labels"]["team"] == "platform"
        assert metadata["annotations"]["example.com/contact"] == "platform"
        assert "team" not in stateful_set["spec"]["selector"]["matchLabels"]
        assert spec["imagePullSecrets"] == [{"name": "registry"}]
        agent, sidecar = spec["containers"]
        assert {"name": "TZ", "value": "Europe/Berlin"} in agent["env"]
        assert (sidecar["name"], sidecar["env"]) == ("statsite", [{"name": "GREETING", "value": "hello"}])
        assert sidecar["securityContext"] == agent["securityContext"]
        for container in (agent, sidecar):
            assert "/etc/own" in [mount["mountPath"] for mount in container["volumeMounts"]]
        assert {"configMap": {"name": "own", "defaultMode": 0o440}, "name": "extra-0"} in spec["volumes"]
    for job in recorder.of_kind("Job").values():
        assert job["spec"]["template"]["spec"]["imagePullSecrets"] == [{"name": "registry"}]
    # A missing Secret or ConfigMap stops the check, and no server.
    check = recorder.of_kind("Job")["consul-preflight"]["spec"]["template"]["spec"]
    assert "/etc/own" in [mount["mountPath"] for mount in check["containers"][0]["volumeMounts"]]
    for kind, key in (("Service", "labels"), ("ServiceAccount", "annotations")):
        assert [
            name for name, item in recorder.of_kind(kind).items() if "platform" not in str(item["metadata"][key])
        ] == []


def test_a_key_in_capitals_is_the_same_key() -> None:
    settings = development(server_config={"Telemetry": {"enable_host_metrics": True}})
    config = configs_of(settings)[SERVER_FILE]
    assert "Telemetry" not in config
    assert {"enable_host_metrics", "disable_hostname"} <= config["telemetry"].keys()


def test_the_configuration_has_the_additions() -> None:
    config_maps = declare(Settings.parse(as_config(DEVELOPMENT | ADDITIONS))).of_kind("ConfigMap")
    files = config_maps["consul"]["data"]
    # The pre-flight check reads a copy.
    assert config_maps["consul-preflight"]["data"] == files
    server, client = json.loads(files[SERVER_FILE]), json.loads(files[CLIENT_FILE])
    for config in (server, client):
        assert config["log_json"] is True
        assert config["recursors"] == ["10.0.0.10"]
        assert config["telemetry"]["statsite_address"] == "127.0.0.1:8125"
    assert server["raft_snapshot_threshold"] == 20000
    assert server["telemetry"]["enable_host_metrics"] is True
    assert server["telemetry"]["disable_hostname"] is True
    assert client["node_meta"] == {"team": "platform"}


@pytest.mark.parametrize(
    ("config", "owned"),
    [
        ({"data_dir": "/data"}, "data_dir"),
        ({"bootstrap_expect": 1, "node_meta": {}}, "bootstrap_expect"),
        ({"tls": {"defaults": {"ca_file": "/ca", "tls_cipher_suites": ""}}}, "tls.defaults.ca_file"),
        ({"tls": "none"}, "tls"),
        ({"ACL": {"default_policy": "allow", "token_ttl": "1m"}}, "acl.default_policy"),
        ({"acl_default_policy": "allow"}, "acl_default_policy"),
        (
            {"disable_keyring_file": True, "raft_logstore": {"backend": "boltdb"}},
            "disable_keyring_file, raft_logstore.backend",
        ),
        (
            {"http_config": {"allow_write_http_from": []}, "log_file": "/a"},
            "http_config.allow_write_http_from, log_file",
        ),
        ({"telemetry": {"statsd_address": "a:1"}, "recursors": []}, "recursors, telemetry.statsd_address"),
        ({"ports": {"http": 80, "grpc": 8502}, "server": False}, "ports.grpc, ports.http, server"),
    ],
)
def test_configuration_that_this_program_sets_is_refused_by_name(config: dict[str, Any], owned: str) -> None:
    for setting in ("server_config", "client_config"):
        with pytest.raises(RunError) as raised:
            declare(development(**{setting: config}))
        assert f"cannot be used: it must not have {owned}" in str(raised.value)


@pytest.mark.parametrize("key", ["services", "Service", "checks"])
def test_registrations_that_acls_would_refuse_are_refused(key: str) -> None:
    config = {key: {"name": "web", "token": "f2f8c4a0"}}
    with pytest.raises(RunError, match=f"must not have {key.lower()}, which need a token.* serviceTokens") as raised:
        declare(development(client_config=config))
    assert "f2f8c4a0" not in str(raised.value)


def test_registrations_are_allowed_without_acls() -> None:
    config = {"services": {"name": "web"}, "Service": {"name": "web"}, "checks": {"name": "web"}}
    assert declare(development(client_config=config, acl_enabled=False)).of_kind("StatefulSet")


def test_no_added_variable_can_replace_one_of_the_agents() -> None:
    settings = production(management_keys=(2,), ca_keys=(2,))
    found = {
        variable["name"] for item in templates(settings).values() for variable in item["spec"]["containers"][0]["env"]
    }
    # Variables that appear only after a cluster that was never healthy starts over, or after a CA is removed.
    found |= {"ATTEMPT", "REMOVED_CAS"}
    assert {name for name in found if not name.startswith("CONSUL_")} == {*OWN_VARIABLES, "GOMEMLIMIT"}


@pytest.mark.parametrize(
    ("settings", "expected"),
    [
        ({"client_resources": {"limits": {"memory": "1G"}}}, ["900000000"]),
        ({"client_resources": {}}, []),
        ({"extra_environment": {"GOMEMLIMIT": "off"}}, ["off"]),
    ],
)
def test_go_knows_the_memory_limit_unless_the_owner_sets_it(settings: dict[str, Any], expected: list[str]) -> None:
    variables = templates(production(**settings))["consul-client"]["spec"]["containers"][0]["env"]
    assert [each["value"] for each in variables if each["name"] == "GOMEMLIMIT"] == expected
