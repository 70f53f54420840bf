"""What the pods and the servers are asked, with answers in place of a cluster."""

import json
from dataclasses import replace
from datetime import UTC, datetime
from typing import Any
from unittest.mock import Mock

import pytest

from consul_cluster.addons.gateways.names import gateway_name
from consul_cluster.basics.kubectl import Input
from consul_cluster.basics.naming import Naming
from consul_cluster.cli.recorded_clusters import RecordedCluster
from consul_cluster.cli.server import CA_CERTIFICATES, Server
from consul_cluster.cli.status.answers import AgentAnswer, ask
from consul_cluster.cli.terminal import OperationError
from tests.support.graph import development, record_of

CLUSTER = RecordedCluster(
    Naming("consul", "shop"), {"consul-ca": "CA"}, settings=development().model_dump(mode="json", by_alias=True)
)
SELF = {
    "Config": {"Version": "1.22.6"},
    "Stats": {"raft": {"last_log_index": "7"}, "consul": {"leader_addr": "10.0.0.1:8300"}},
}
LINES = [
    json.dumps(SELF),
    "Dec 20 02:25:55 2027 GMT",
    "CN=consul",
    "/dev/vda 264212084 19036712 76464552 20% /data",
    "3e+07 5",
]


def pods(*names: str) -> str:
    """Return what Kubernetes answers about the pods of servers. Only the first server is ready."""
    labels = {"app.kubernetes.io/name": "consul", "app.kubernetes.io/component": "server"}
    ready = {"conditions": [{"type": "Ready", "status": "True"}]}
    items = [
        {
            "kind": "Pod",
            "metadata": {"name": name, "labels": labels},
            "status": {"phase": "Running"} | (ready if name == "consul-0" else {}),
        }
        for name in names
    ]
    return json.dumps({"items": items})


@pytest.fixture
def answers(monkeypatch: pytest.MonkeyPatch) -> dict[str, Any]:
    """Return what the pods print, by name; a pod that is missing here does not answer."""
    printed = {"consul-0": "\n".join(LINES), "consul-2": "\n".join(LINES)}

    def run(server: Server, script: str, *arguments: str) -> str:
        if server.pod not in printed:
            raise OperationError(f"{server.pod} does not answer")
        if script == CA_CERTIFICATES:
            return "CA"
        if arguments == ("servers",):
            return "consul-1 is not a healthy voter\n"
        return "" if arguments == ("keys",) else printed[server.pod]

    def call(_server: Server, path: str) -> Any:
        return {"Servers": []} if "raft" in path else []

    def kubectl(_server: Server, *arguments: str, stdin: Input = None) -> str:
        return pods("consul-0", "consul-1", "consul-2")

    monkeypatch.setattr("consul_cluster.cli.status.answers.update_problem", Mock(return_value="it failed"))
    monkeypatch.setattr(Server, "run", run)
    monkeypatch.setattr(Server, "kubectl", kubectl)
    monkeypatch.setattr(Server, "call", call)
    return printed


def test_every_pod_is_asked(answers: dict[str, Any]) -> None:
    found = ask("blue", CLUSTER)
    expiry = datetime(2027, 12, 20, 2, 25, 55, tzinfo=UTC)
    assert found.agents == dict.fromkeys(
        answers, AgentAnswer("1.22.6", False, True, 7, expiry, "CN=consul", 20, 30000005)
    )
    assert [*found.pods] == ["consul-0", "consul-1", "consul-2"]
    assert found.unready == ["consul-1 is not a healthy voter"]
    assert found.update_problem == "it failed"


def test_only_a_deployment_in_the_namespace_must_have_a_pod_beside_the_agents(answers: dict[str, Any]) -> None:
    found = ask("dev", replace(CLUSTER, deployments=[CLUSTER.naming.dns_service, gateway_name(CLUSTER.naming, "mesh")]))
    (problem,) = found.workload_problems
    assert problem.startswith("The Deployment consul-mesh-gateway has no pod")


def test_a_pod_may_have_lost_its_role(answers: dict[str, Any], monkeypatch: pytest.MonkeyPatch) -> None:
    unlabelled = pods("consul-0").replace("app.kubernetes.io/component", "other")
    monkeypatch.setattr(Server, "kubectl", Mock(return_value=unlabelled))
    assert [*ask("blue", CLUSTER).agents] == ["consul-0"]


def test_an_agent_that_does_not_answer_its_api_has_no_answer(answers: dict[str, Any]) -> None:
    answers["consul-0"] = ""
    answers["consul-1"] = "stopped\n"
    found = ask("blue", CLUSTER)
    assert ([*found.agents], found.stopped) == (["consul-2"], ["consul-1"])


def test_on_a_busy_machine_the_command_waits_for_the_pods_that_are_ready(
    answers: dict[str, Any], monkeypatch: pytest.MonkeyPatch
) -> None:
    run = Server.run

    def run_in_20_seconds(server: Server, script: str, *arguments: str) -> str:
        if server.timeout_seconds < 20:
            raise OperationError("timed out")
        return run(server, script, *arguments)

    monkeypatch.setattr(Server, "run", run_in_20_seconds)
    assert [*ask("blue", CLUSTER).agents] == ["consul-0"]


def test_without_an_answer_of_a_server_kubernetes_still_tells_the_pods(answers: dict[str, Any]) -> None:
    answers.clear()
    found = ask("blue", CLUSTER)
    assert (len(found.pods), found.agents, found.members, found.update_problem) == (3, {}, (), "it failed")


@pytest.mark.parametrize("leads", [True, False])
def test_a_leader_that_does_not_know_the_management_token_has_lost_it(
    answers: dict[str, Any], monkeypatch: pytest.MonkeyPatch, *, leads: bool
) -> None:
    def call(_server: Server, path: str) -> Any:
        raise OperationError("ACL not found")

    monkeypatch.setattr(Server, "call", call)
    answers["consul-2"] = answers["consul-2"].replace(
        '"leader_addr"', f'"leader": "{str(leads).lower()}", "leader_addr"'
    )
    cluster = replace(CLUSTER, record=record_of({"accessors": ["web"]}))
    problem = ask("blue", cluster).token_problem
    assert ("delete pod consul-2" in (problem or "")) is leads


def test_another_kubernetes_cluster_is_an_error(monkeypatch: pytest.MonkeyPatch) -> None:
    def kubectl(_server: Server, *_arguments: str, stdin: Input = None) -> str:
        return pods()

    monkeypatch.setattr(Server, "kubectl", kubectl)
    with pytest.raises(OperationError, match="current context has no pod of the cluster consul in the namespace shop"):
        ask("blue", replace(CLUSTER, deployments=[gateway_name(CLUSTER.naming, "mesh")]))
