"""After a restore, the leader is restarted only if a peer that it dials stays silent."""

from dataclasses import dataclass, field
from types import SimpleNamespace
from typing import Any

import pytest

from consul_cluster.naming import Naming
from consul_cluster.operations.recorded_clusters import RecordedCluster
from consul_cluster.operations.server import Server
from consul_cluster.operations.snapshots import dialed_peers
from consul_cluster.operations.terminal import OperationError

CLUSTER = RecordedCluster(Naming("consul", "west"), {}, settings={"peers": {"east": {}}})

# The restore ends at second 100 of the server's clock.
RESTORED, EARLIER, LATER = "100", "1970-01-01T00:01:39Z", "1970-01-01T00:01:41Z"


def peering(state: str, heard: str, *, dials: bool = True) -> dict[str, Any]:
    stream = {"LastHeartbeat": heard, "LastReceive": heard, "ImportedServices": None}
    return {"Name": "east", "State": state, "StreamStatus": stream, "PeerServerAddresses": ["a:1"] if dials else None}


@dataclass(frozen=True)
class FakeServer(Server):
    """A server with one answer before the restart of the leader consul-1, and one after it."""

    naming: Naming = CLUSTER.naming
    answers: tuple[dict[str, Any] | None, ...] = ()
    healthy: bool = True
    restarted: list[str] = field(default_factory=list[str])

    def run(self, script: str, *_: Any, **__: Any) -> str:
        if script == "kill 1":
            self.restarted.append(self.pod)
        return RESTORED

    def call(self, path: str, *_: Any, **__: Any) -> Any:
        if path == "operator/autopilot/state":
            return {"Healthy": self.healthy}
        if path == "operator/raft/configuration":
            return {"Servers": [{"Node": "consul-0", "Leader": False}, {"Node": "consul-1", "Leader": True}]}
        if answer := self.answers[len(self.restarted)]:
            return [answer]
        raise OperationError("No cluster leader")


@pytest.fixture(autouse=True)
def _no_waiting(monkeypatch) -> None:
    slept = []
    monkeypatch.setattr(dialed_peers, "time", SimpleNamespace(sleep=slept.append, monotonic=lambda: sum(slept)))


@pytest.mark.parametrize(
    ("answers", "restarted", "warns"),
    [
        pytest.param([peering("ACTIVE", LATER)], [], False, id="dialed again"),
        pytest.param([peering("FAILING", EARLIER, dials=False)], [], False, id="the peer dials"),
        pytest.param([peering("TERMINATED", EARLIER)], [], False, id="ended"),
        pytest.param([None], [], True, id="no leader"),
        pytest.param([peering("FAILING", EARLIER), peering("ACTIVE", LATER)], ["consul-1"], False, id="not dialed"),
        pytest.param([peering("ACTIVE", EARLIER), peering("ACTIVE", LATER)], ["consul-1"], False, id="dead but active"),
        pytest.param([peering("FAILING", EARLIER)] * 2, ["consul-1"], True, id="refused"),
        pytest.param([peering("FAILING", EARLIER), None], ["consul-1"], True, id="no leader afterwards"),
    ],
)
def test_a_silent_peer_is_dialed_again(capsys, answers, restarted, warns) -> None:
    server = FakeServer(answers=answers)
    dialed_peers.dial_again(server, CLUSTER)
    assert server.restarted == restarted
    assert ("warning: the peer east was not heard" in capsys.readouterr().out) is warns


def test_the_leader_stays_while_another_server_is_down(capsys) -> None:
    server = FakeServer(answers=(peering("FAILING", EARLIER),), healthy=False)
    dialed_peers.dial_again(server, CLUSTER)
    assert server.restarted == []
    assert "warning: the peer east was not heard" in capsys.readouterr().out
