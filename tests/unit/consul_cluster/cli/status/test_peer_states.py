"""What the status says about peers."""

from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from consul_cluster.basics.naming import Naming
from consul_cluster.cli.recorded_clusters import RecordedCluster
from consul_cluster.cli.status.peer_states import Peerings, as_line, peer_problems, peer_states

NOW = datetime(2030, 1, 1, 12, tzinfo=UTC)


def cluster(**settings: Any) -> RecordedCluster:
    return RecordedCluster(Naming("consul", "east"), {}, settings={"peers": {"west": {}}, **settings})


def peerings(state: str, heartbeat: int | None, received: int | None) -> Peerings:
    """Return a peering whose last heartbeat and last message came so many seconds ago."""
    times = [
        None if ago is None else f"{NOW - timedelta(seconds=ago):%FT%T}.123456789Z" for ago in (heartbeat, received)
    ]
    stream = dict(zip(("LastHeartbeat", "LastReceive"), times, strict=True)) | {"ImportedServices": ["web", "db"]}
    return Peerings([{"Name": "other"}, {"Name": "west", "State": state, "StreamStatus": stream}], NOW)


@pytest.mark.parametrize(
    ("answer", "line", "problem"),
    [
        (peerings("ACTIVE", 14, 14), "connected, last heard 2030-01-01 11:59:46 UTC; imported: db, web", ""),
        (peerings("ACTIVE", None, 1), "connected, last heard 2030-01-01 11:59:59", ""),
        (peerings("ACTIVE", 38, 38), "silent, last heard 2030-01-01 11:59:22", "here keep their last status"),
        (peerings("FAILING", 9, 9), "connected, last heard 2030-01-01 11:59:51", ""),
        # The error that ended the connection is no news.
        (peerings("FAILING", 60, 1), "silent, last heard 2030-01-01 11:59:00", "if it is lost permanently, remove it"),
        (peerings("PENDING", None, None), "silent, no heartbeat has reached this leader", "run consul-cluster peer"),
        (peerings("TERMINATED", 5, 5), "ended", "has ended the peering: run consul-cluster peer"),
        (Peerings([], NOW), "missing", "There is no peering with west: run consul-cluster peer"),
        (None, "unknown", ""),
    ],
)
def test_each_state_has_a_line_and_a_remedy(answer: Peerings | None, line: str, problem: str) -> None:
    (peer,) = peer_states(cluster(), answer)
    assert f"west is {line}" in as_line(peer)
    said = "".join(peer_problems(cluster(), [peer]))
    assert problem in said if problem else not said


def test_the_problem_says_when_instances_are_withdrawn() -> None:
    watched = cluster(peerSilenceSeconds=60.0)
    (problem,) = peer_problems(watched, [*peer_states(watched, peerings("FAILING", 90, 90))])
    assert "become critical 60 s after its connection ends" in problem


def test_a_failover_to_a_peer_without_the_service_is_a_problem() -> None:
    failing_over = cluster(failover={"web": ["west"], "cache": ["north", "west"], "api": ["north"]})
    (problem,) = peer_problems(failing_over, [*peer_states(failing_over, peerings("ACTIVE", 1, 1))])
    assert problem.startswith("cache cannot fail over to west")
