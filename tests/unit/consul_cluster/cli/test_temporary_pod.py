"""A command starts pods like those of the cluster, and says at once why Kubernetes refuses one."""

import json
from dataclasses import dataclass, field
from typing import IO, Any

import pytest

from consul_cluster.basics.kubectl import Input
from consul_cluster.basics.naming import Naming
from consul_cluster.cli import temporary_pod as module
from consul_cluster.cli.server import Server
from consul_cluster.cli.temporary_pod import temporary_pod, waiting_job
from consul_cluster.cli.terminal import OperationError

# The template of a Job's pod, as Kubernetes returns it.
TEMPLATE: dict[str, Any] = {
    "metadata": {
        "creationTimestamp": None,
        "labels": {
            "app.kubernetes.io/name": "east-acl",
            "batch.kubernetes.io/controller-uid": "1",
            "batch.kubernetes.io/job-name": "east-acl-1",
            "controller-uid": "1",
            "job-name": "east-acl-1",
            "team": "platform",
        },
        "annotations": {"example.com/contact": "platform"},
    },
    "spec": {
        "containers": [{"name": "script", "image": "consul:1", "command": ["sh", "-c", "make_all"]}],
        "priorityClassName": "high",
        "volumes": [],
    },
}


def event(name: str, reason: str, message: str, time: str | None) -> dict[str, Any]:
    """Return an event. Some parts of Kubernetes set one time, and some another."""
    times = {"lastTimestamp": time, "eventTime": None if time else "2026-01-01T00:00:30.000000Z"}
    return {"involvedObject": {"name": name}, "reason": reason, "message": message, **times}


EVENTS = [
    event("other", "FailedCreate", "a warning of another Job", "2026-01-01T00:09:00Z"),
    event("east-acl-x", "FailedCreate", "the label team is missing", "2026-01-01T00:00:20Z"),
]


@dataclass(frozen=True)
class FakeServer(Server):
    """A namespace in which the pod starts, or never does."""

    naming: Naming = field(default_factory=lambda: Naming("east", "shop"))
    events: list[dict[str, Any]] = field(default_factory=list[dict[str, Any]])
    actions: list[str] = field(default_factory=list[str])

    def kubectl(self, *arguments: str, stdin: Input = None, stdout: IO[bytes] | None = None) -> str:
        """Answer a call of kubectl."""
        self.actions.append(arguments[0])
        if arguments[:2] == ("get", "events"):
            return json.dumps({"items": self.events})
        return {"create": "job.batch/east-acl-x\n", "get": "" if self.events else "1"}.get(arguments[0], "")


def test_the_pod_is_like_those_of_the_cluster_but_waits() -> None:
    template = waiting_job("east-acl", TEMPLATE)["spec"]["template"]
    assert template["metadata"] == {
        "labels": {"app.kubernetes.io/name": "east-acl", "team": "platform"},
        "annotations": {"example.com/contact": "platform"},
    }
    assert template["spec"] == {
        "containers": [{"name": "consul", "image": "consul:1", "command": ["sleep", "3600"]}],
        "priorityClassName": "high",
        "volumes": [],
        "restartPolicy": "Never",
        "terminationGracePeriodSeconds": 1,
    }


def test_the_pod_is_deleted_at_the_end() -> None:
    server = FakeServer()
    with temporary_pod(server, "east-acl", TEMPLATE) as pod:
        assert pod.pod == "job.batch/east-acl-x"
    assert server.actions == ["create", "get", "delete"]


def test_a_refused_pod_is_reported_at_once() -> None:
    server = FakeServer(events=EVENTS)
    with (
        pytest.raises(OperationError, match=r"nothing was changed\. the label team is missing$"),
        temporary_pod(server, "east-acl", TEMPLATE),
    ):
        pass
    assert server.actions == ["create", "get", "get", "delete"]


@pytest.mark.parametrize(
    ("events", "reason"),
    [
        (
            [*EVENTS, event("east-acl-x-y", "FailedScheduling", "0/3 nodes are available", None)],
            "FailedScheduling: 0/3 nodes are available",
        ),
        (EVENTS[:1], "Pending: Kubernetes gives no reason"),
    ],
    ids=["a warning", "no warning"],
)
def test_a_pod_that_does_not_start_is_reported_with_its_newest_warning(
    monkeypatch: pytest.MonkeyPatch, events: list[dict[str, Any]], reason: str
) -> None:
    monkeypatch.setattr(module, "_START_SECONDS", -1)
    with (
        pytest.raises(OperationError, match=rf"nothing was changed\. {reason}$"),
        temporary_pod(FakeServer(events=events), "east-acl", TEMPLATE),
    ):
        pass
