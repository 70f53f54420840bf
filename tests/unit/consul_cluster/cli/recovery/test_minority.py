"""Which servers have their data, which one has the most recent, and when a recovery is refused."""

import json
from dataclasses import replace
from typing import Any

import pytest

from consul_cluster.basics.naming import Naming
from consul_cluster.cli.recorded_clusters import RecordedCluster
from consul_cluster.cli.recovery.minority import EMPTY, Survivor, check_loss, look
from consul_cluster.cli.server import CA_CERTIFICATES, Server
from consul_cluster.cli.terminal import OperationError

SURVIVOR = Survivor(2, 58, "consul-0", "id-0", "10.0.0.1:8300", voters=3, leader="")
CLUSTER = RecordedCluster(Naming("consul", "shop"), {"consul-ca": "CA"}, settings={"serverReplicas": 3.0})


def about(name: str) -> dict[str, Any]:
    """Return what a server that has its data says about itself, as Consul 1.22.6 prints it."""
    members = " ".join(f"{{Suffrage:Voter ID:id-consul-{at} Address:10.0.0.{at}:8300}}" for at in range(3))
    raft = {"last_log_term": "2", "last_log_index": "58", "latest_configuration": f"[{members}]"}
    stats = {"raft": raft, "consul": {"leader_addr": ""}}
    return {"Config": {"NodeName": name, "NodeID": f"id-{name}"}, "Stats": stats}


@pytest.fixture
def printed(monkeypatch: pytest.MonkeyPatch) -> dict[str, str]:
    """Return what each pod prints, by name; one that is missing here does not answer."""
    answers = {"consul-0": json.dumps(about("consul-0")), "consul-1": "empty\n"}

    def run(server: Server, script: str) -> str:
        if server.pod not in answers:
            raise OperationError("its node is gone")
        return "CA" if script == CA_CERTIFICATES else answers[server.pod]

    def kubectl(_server: Server, *_arguments: str) -> str:
        return ""

    monkeypatch.setattr(Server, "run", run)
    monkeypatch.setattr(Server, "kubectl", kubectl)
    return answers


@pytest.mark.usefixtures("printed")
def test_each_server_is_asked(capsys: pytest.CaptureFixture[str]) -> None:
    assert look("blue", CLUSTER) == {
        "consul-0": Survivor(2, 58, "consul-0", "id-consul-0", "10.0.0.0:8300", voters=3, leader=""),
        "consul-1": EMPTY,
        "consul-2": "does not answer: its node is gone",
    }
    assert "consul-0: has data, and a log until entry 58 of term 2\n" in capsys.readouterr().out


def test_a_removed_server_may_have_the_data(printed: dict[str, str]) -> None:
    printed["consul-4"] = json.dumps(about("consul-4") | {"Config": {"NodeName": "consul-4", "NodeID": "id-consul-2"}})
    assert isinstance(look("blue", CLUSTER)["consul-4"], Survivor)


@pytest.mark.usefixtures("printed")
def test_the_cluster_of_another_stack_is_left_alone() -> None:
    with pytest.raises(OperationError, match="has another Consul cluster"):
        look("blue", replace(CLUSTER, ca_certificates={"consul-ca": "ANOTHER"}))


def test_a_later_term_has_more_than_a_longer_log() -> None:
    assert replace(SURVIVOR, last_log_term=3, last_log_index=1) > SURVIVOR
    assert replace(SURVIVOR, last_log_index=59) > SURVIVOR


@pytest.mark.parametrize(
    ("found", "reason"),
    [
        ([replace(SURVIVOR, leader="10.0.0.2:8300"), "busy"], "knows a leader, 10.0.0.2:8300"),
        ([SURVIVOR, SURVIVOR, EMPTY], "2 of 3 voters have their data. They are a majority"),
        ([SURVIVOR, EMPTY, "busy"], "consul-2 may still have data. Nothing was changed"),
        ([EMPTY, EMPTY, "busy"], "consul-2 may still have data. Nothing was changed"),
    ],
    ids=["a leader", "a majority", "a server that does not answer", "no server with data"],
)
def test_a_recovery_that_is_not_needed_or_not_safe(found: list[Survivor | str], reason: str) -> None:
    with pytest.raises(OperationError, match=reason):
        check_loss({f"consul-{number}": item for number, item in enumerate(found)})


def test_a_minority_can_recover() -> None:
    check_loss({"consul-0": SURVIVOR, "consul-1": EMPTY, "consul-2": EMPTY})
    five = replace(SURVIVOR, voters=5)
    check_loss({"consul-0": five, "consul-1": EMPTY, "consul-2": EMPTY, "consul-3": EMPTY, "consul-4": five})
