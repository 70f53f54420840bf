"""Manifests of Consul's own agents give settings, and are not printed."""

import json
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from consul_cluster.cli.convert.agent_config import agent_config
from consul_cluster.cli.convert.documents import Document
from consul_cluster.cli.convert.inventory import Inventory
from tests.support.conversions import Converted, pod

IMAGE = "hashicorp/consul:1.21.0"
SERVER = ["agent", "-server"]
DEEP = '{"a":' * 1200 + "1" + "}" * 1200
MOUNTS: dict[str, Any] = {"volumeMounts": [{"name": "conf", "mountPath": "/conf"}]}


def made(kind: str, name: str, **rest: Any) -> dict[str, Any]:
    return {"apiVersion": "v1", "kind": kind, "metadata": {"name": name}, **rest}


def agents(kind: str = "StatefulSet", volume: Any = None, **container: Any) -> dict[str, Any]:
    spec = {
        "serviceAccountName": "agents",
        "containers": [{"name": "main", "image": IMAGE, **container}],
        "volumes": [{"name": "conf", **volume}] if volume else [],
    }
    claim = {"metadata": {"name": "data"}, "spec": {"storageClassName": "ssd"}}
    template = {"metadata": {"labels": {"role": "agent"}}, "spec": spec}
    return made(kind, "agents", spec={"replicas": 5, "template": template, "volumeClaimTemplates": [claim]})


@pytest.mark.parametrize(
    "container",
    [
        {"args": [*SERVER, "-datacenter", "west"]},
        {"args": [*SERVER, "-datacenter=$(DC)"], "env": [{"name": "DC", "value": "west"}]},
        {"command": ["sh", "-ec", 'set -u\nexec consul agent \\\n  -server \\\n  -datacenter="west"'], "image": "own"},
        {"args": ["agent", "-hcl='server = true'", "-datacenter=west"]},
        {"args": ["agent", "-hcl", "server = true", '-hcl=datacenter = "west"']},
        {
            "args": ["agent"],
            "env": [{"name": "CONSUL_LOCAL_CONFIG", "value": '{"server": true, "datacenter": "west"}'}],
        },
        {"image": "bitnami/consul:1.21.0", "env": [{"name": "CONSUL_DATACENTER", "value": "west"}]},
    ],
)
def test_servers_become_settings(container: dict[str, Any]) -> None:
    result = Converted(agents(**container))
    assert [result.config[key] for key in ("datacenter", "serverReplicas", "storageClass")] == ["west", 5, "ssd"]
    assert result.objects == []
    assert (result.to_do.count("to do"), "docs/how-to/migration.md" in result.to_do) == (1, True)


@pytest.mark.parametrize(
    "file",
    [
        made("ConfigMap", "conf", data={"a.json": '{"server": true, "datacenter": "west", "encrypt": "hunter2"}'}),
        made("ConfigMap", "conf", data={"a.hcl": 'server = true\ndatacenter = "west"\nacl {\n  enabled = true\n}'}),
        json.dumps({"server": True, "datacenter": "west", "data_dir": "/data"}),
    ],
)
def test_the_configuration_files_are_read(file: Any) -> None:
    result = Converted(agents(volume={"configMap": {"name": "conf"}}, args=["agent"], **MOUNTS), file)
    assert (result.config["datacenter"], result.config["serverReplicas"], result.objects) == ("west", 5, [])
    assert (result.to_do.count("to do"), "hunter2" in result.printed) == (1, False)


@pytest.mark.parametrize(
    ("workload", "to_do"),
    [
        (agents(volume={"configMap": {"name": "conf"}}, args=SERVER, **MOUNTS), "pass the ConfigMap"),
        (agents(volume={"secret": {"secretName": "a"}}, args=[*SERVER, "-config-dir=/conf"], **MOUNTS), "server.json"),
        (agents(args=[*SERVER, "-datacenter=$(DC)"]), "the value is a variable"),
        (agents(args=[*SERVER, "-domain=cluster.local"]), "end in .consul"),
        (agents(args=[*SERVER, "-retry-join-wan=far"]), "retry_join_wan"),
        (agents(args=SERVER, env=[{"name": "CONSUL_LOCAL_CONFIG", "value": '{"datacenter": $DC}'}]), "not plain JSON"),
        (agents(args=SERVER, env=[{"name": "CONSUL_LOCAL_CONFIG", "value": DEEP}]), "not plain JSON"),
    ],
)
def test_what_is_not_carried_over_is_a_to_do(workload: Any, to_do: str) -> None:
    assert to_do in Converted(workload).to_do


def test_a_key_that_is_switched_off_is_named() -> None:
    config = {"name": "CONSUL_LOCAL_CONFIG", "value": '{"dns_config": {"allow_stale": false}}'}
    result = Converted(agents(args=SERVER, env=[config]))
    assert ("dns_config.allow_stale" in result.printed, "allow_stale" in result.to_do) == (True, False)


def test_clients_become_settings() -> None:
    assert Converted(agents("DaemonSet", args=["agent"])).config["clientKind"] == "DaemonSet"
    assert Converted(agents(args=["agent"])).config["clientReplicas"] == 5


def test_what_exists_only_for_the_agents_is_left_out() -> None:
    user = pod(container={"envFrom": [{"configMapRef": {"name": "shared"}}]}, connect_inject="")
    subjects = [{"kind": "ServiceAccount", "name": "agents"}]
    backend = {"http": {"paths": [{"backend": {"service": {"name": "ui"}}}]}, "host": "ui.test"}
    result = Converted(
        agents(volume={"configMap": {"name": "shared"}}, args=SERVER, **MOUNTS),
        made("Service", "ui", spec={"selector": {"role": "agent"}, "type": "NodePort", "ports": [{"port": 8500}]}),
        made("Ingress", "ui", spec={"rules": [backend]}),
        made("PodDisruptionBudget", "a", spec={"selector": {"matchLabels": {"role": "agent"}}}),
        made("RoleBinding", "a", subjects=subjects, roleRef={"kind": "Role", "name": "a"}),
        *(made("Role", "a"), made("ServiceAccount", "agents"), made("PersistentVolume", "data-agents-0")),
        *(made("ConfigMap", "shared"), made("PersistentVolume", "photos"), user),
    )
    assert [each["metadata"]["name"] for each in result.objects] == ["shared", "photos", "web"]
    assert (result.config["uiServiceType"], result.config["ingressHost"]) == ("NodePort", "ui.test")
    assert ("storageClass" in result.config, "storageNodes" in result.to_do) == (False, True)


@pytest.mark.parametrize("restriction", [{"loadBalancerSourceRanges": ["::1/128"]}, {"loadBalancerClass": "internal"}])
def test_a_restricted_ui_is_not_opened(restriction: dict[str, Any]) -> None:
    spec = {"selector": {"role": "agent"}, "type": "LoadBalancer", "ports": [{"port": 8500}]}
    result = Converted(agents(args=SERVER), made("Service", "ui", spec=spec | restriction))
    assert ("uiServiceType" in result.config, "uiServiceType" in result.to_do) == (False, True)


def test_a_rendered_chart_is_left_out_and_needs_its_values() -> None:
    injector = made("Deployment", "injector") | {"metadata": {"name": "a", "labels": {"chart": "consul-helm"}}}
    role = "# Source: consul/templates/role.yaml\napiVersion: v1\nkind: Role\nmetadata: {name: a}"
    assert Converted(injector, role).objects == []
    assert "helm get values" in Converted(injector).to_do
    assert Converted(injector, "server: {replicas: 3}").to_do == ""


def test_an_application_with_an_agent_or_with_consuls_image_stays() -> None:
    sidecar, tool = pod(connect_inject=""), pod("tool", {"image": IMAGE, "args": ["members"]}, connect_inject="")
    sidecar["spec"]["containers"].append({"name": "agent", "image": IMAGE, "args": ["agent"]})
    result = Converted(sidecar, tool)
    assert [*result.named("Pod")] == ["web", "tool"]
    assert [note.source for note in result.notes if note.needs_action] == ["0.yaml: Pod/web"]


@settings(max_examples=100, derandomize=True, database=None, deadline=None)
@given(
    st.dictionaries(
        st.sampled_from(["datacenter", "domain", "log-level", "server", "ui"]),
        st.just(value=True) | st.from_regex(r"[a-z0-9][a-z0-9./-]{0,5}", fullmatch=True),
    ),
    st.sampled_from(["-{}={}", "--{}={}", "-{} {}", '-{}="{}"', "-{} '{}'"]),
    st.sampled_from([" ", " \\\n  "]),
)
def test_flags_are_read_in_each_spelling(flags: dict[str, Any], form: str, gap: str) -> None:
    words = [f"-{name}" if value is True else form.format(name, value) for name, value in flags.items()]
    container = {"command": ["sh", "-c", gap.join(["exec consul agent", *words])]}
    config = agent_config(Document("", "", {}, ""), container, Inventory([]))
    assert config == {name.replace("-", "_"): value for name, value in flags.items()}


def test_an_agents_key_becomes_the_same_setting_as_in_the_values() -> None:
    config = '{"server": true, "telemetry": {"statsd_address": "stats.test:8125"}}'
    agent = {"image": "hashicorp/consul:1.22.7", "env": [{"name": "CONSUL_LOCAL_CONFIG", "value": config}]}
    of_agent = Converted(
        {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a"}, "spec": {"containers": [agent]}}
    )
    of_values = Converted({"server": {"extraConfig": config}})
    assert of_agent.config["metricsSinks"] == of_values.config["metricsSinks"] == {"statsd": "stats.test:8125"}
