"""The StatefulSets: how many pods a rolling update replaces at a time, and how long it may take."""

from typing import Any

import pytest
from pulumi_kubernetes.apps.v1.outputs import (
    RollingUpdateStatefulSetStrategy,
    StatefulSetSpec,
    StatefulSetUpdateStrategy,
)

from consul_cluster.resources.agents.stateful_sets import client_minutes, is_ignored
from tests.support.graph import declare, development


def spec(stateful_set: str, **changes: Any) -> dict[str, Any]:
    return declare(development(**changes)).of_kind("StatefulSet")[stateful_set]["spec"]


@pytest.mark.parametrize(("setting", "sent"), [("2", 2), ("25%", "25%")])
def test_the_pace_of_clients_is_sent_as_kubernetes_expects_it(setting: str, sent: int | str) -> None:
    pace = {"client_max_unavailable": setting, "client_min_ready_seconds": 10}
    clients = spec("consul-client", **pace)
    assert clients["updateStrategy"] == {"type": "RollingUpdate", "rollingUpdate": {"maxUnavailable": sent}}
    assert clients["minReadySeconds"] == 10
    assert spec("consul", **pace) == spec("consul")


def test_larger_volumes_leave_the_annotations_of_the_servers_alone() -> None:
    def metadata(**changes: Any) -> dict[str, Any]:
        return declare(development(**changes)).of_kind("StatefulSet")["consul"]["metadata"]

    assert metadata(storage_size="77Gi") == metadata() != metadata(server_replicas=1)


def test_an_update_waits_for_slow_clients() -> None:
    assert client_minutes(development(client_replicas=20, client_min_ready_seconds=300)) > 20 * 5


def test_by_default_nothing_is_sent_that_needs_a_feature_gate() -> None:
    assert "updateStrategy" not in spec("consul-client")


@pytest.mark.parametrize(("multiplier", "failures"), [(1, None), (10, 30)])
def test_servers_stay_ready_during_an_election(multiplier: int, failures: int | None) -> None:
    (agent,) = spec("consul", raft_multiplier=multiplier)["template"]["spec"]["containers"]
    assert agent["readinessProbe"].get("failureThreshold") == failures


def live(limit: int | str | None) -> StatefulSetSpec:
    """Return the spec of a StatefulSet as Kubernetes returns it: None is a limit that it has dropped."""
    rolling_update = RollingUpdateStatefulSetStrategy(partition=0, max_unavailable=limit)
    strategy = StatefulSetUpdateStrategy(type="RollingUpdate", rolling_update=rolling_update)
    return StatefulSetSpec(update_strategy=strategy, selector=None, template=None, service_name="consul-client")  # pyright: ignore[reportArgumentType]


@pytest.mark.parametrize(
    ("setting", "limit", "ignored"),
    [("1", None, False), ("2", None, True), ("25%", None, True), ("2", 2, False), ("25%", "25%", False)],
)
def test_a_limit_that_kubernetes_drops_is_ignored(setting: str, limit: int | str | None, ignored: bool) -> None:
    assert is_ignored(development(client_max_unavailable=setting), live(limit)) is ignored
