"""After a restore, the leader of a cluster with a peering restarts, if that is safe."""

from dataclasses import dataclass, field
from types import SimpleNamespace
from typing import Any

import pytest

from consul_cluster.basics import polling
from consul_cluster.basics.naming import Naming
from consul_cluster.cli.recorded_clusters import RecordedCluster
from consul_cluster.cli.server import Server
from consul_cluster.cli.snapshots import peer_connections
from consul_cluster.cli.terminal import OperationError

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
    healthy_at: float = 0
    reachable: bool = True
    restarted: list[str] = field(default_factory=list[str])

    def run(self, script: str, *_: Any, **__: Any) -> str:
        if script != "date +%s" and (self.restarted or not self.reachable):
            raise OperationError("container not found")
        if script.endswith("kill 1"):
            self.restarted.append(self.pod)
        return RESTORED

    def call(self, path: str, *_: Any, **__: Any) -> Any:
        if path == "operator/autopilot/state":
            return {"Healthy": polling.time.monotonic() >= self.healthy_at}
        if path == "operator/raft/configuration":
            return {"Servers": [{"Node": "consul-0", "Leader": False}, {"Node": "consul-1", "Leader": True}]}
        if answer := self.answers[len(self.restarted)]:
            return [answer]
        raise OperationError("No cluster leader")


@pytest.fixture(autouse=True)
def _no_waiting(monkeypatch) -> None:
    slept = []
    monkeypatch.setattr(polling, "time", SimpleNamespace(sleep=slept.append, monotonic=lambda: sum(slept)))


@pytest.mark.parametrize(
    ("answers", "silent"),
    [
        pytest.param([peering("ACTIVE", LATER)] * 2, False, id="connected"),
        pytest.param([peering("ACTIVE", LATER, dials=False)] * 2, False, id="the peer dials"),
        pytest.param([peering("FAILING", EARLIER), peering("ACTIVE", LATER)], False, id="not dialed"),
        pytest.param([peering("ACTIVE", EARLIER)] * 2, True, id="dead but active"),
        pytest.param([peering("FAILING", EARLIER)] * 2, True, id="refused"),
        pytest.param([peering("FAILING", EARLIER), None], True, id="no leader afterwards"),
    ],
)
def test_the_leader_restarts(capsys, answers, silent) -> None:
    server = FakeServer(answers=answers, healthy_at=5)
    peer_connections.connect_again(server, CLUSTER)
    assert server.restarted == ["consul-1"]
    printed = capsys.readouterr().out
    assert "Restarting the leader" in printed
    assert ("warning: the peer east was not heard" in printed) is silent


@pytest.mark.parametrize(
    ("answer", "state", "warns"),
    [
        pytest.param(peering("TERMINATED", EARLIER), {}, False, id="ended"),
        pytest.param(None, {}, True, id="no leader"),
        pytest.param(peering("ACTIVE", LATER), {"healthy_at": 600}, True, id="another server is down"),
        pytest.param(peering("ACTIVE", LATER), {"reachable": False}, True, id="the leader's pod is out of reach"),
    ],
)
def test_the_leader_stays(capsys, answer, state, warns) -> None:
    server = FakeServer(answers=(answer,), **state)
    peer_connections.connect_again(server, CLUSTER)
    assert server.restarted == []
    assert ("delete the leader's pod" in capsys.readouterr().out) is warns
