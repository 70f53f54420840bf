"""An update deletes only the pods that block it, and only in the stack's Kubernetes cluster."""

import asyncio
import json
from typing import Any

import pulumi
import pytest

from consul_cluster.basics.kubectl import Kubectl
from consul_cluster.update.hooks import stuck_pods as module
from consul_cluster.update.hooks.stuck_pods import delete_stuck_pods, may_be_stuck, stuck_pods

METADATA = {"namespace": "consul", "name": "consul", "uid": "ours"}


def stateful_set(uid="ours", generation=2, revision="new") -> dict[str, Any]:
    return {"metadata": {"uid": uid}, "status": {"observedGeneration": generation, "updateRevision": revision}}


def pod(name="consul-2", revision="old", started=(False,), owner="ours", **more) -> dict[str, Any]:
    metadata = {"name": name, "labels": {"controller-revision-hash": revision}, "ownerReferences": [{"uid": owner}]}
    return {
        "metadata": metadata | more,
        "status": {"containerStatuses": [{"started": each, "ready": False} for each in started]},
    }


@pytest.mark.parametrize(
    ("found", "stuck"),
    [
        pytest.param(pod(), True, id="outdated and not started"),
        pytest.param(pod(started=(True, False)), True, id="a sidecar crashes"),
        pytest.param(pod() | {"status": {}}, True, id="not scheduled"),
        pytest.param(pod(started=(True,)), False, id="started, but without a leader"),
        pytest.param(pod(revision="new"), False, id="up to date"),
        pytest.param(pod(deletionTimestamp="2026-01-01T00:00:00Z"), False, id="being deleted"),
        pytest.param(pod(owner="theirs"), False, id="of another owner"),
        pytest.param({"metadata": {"name": "bare"}, "status": {}}, False, id="without an owner"),
    ],
)
def test_which_pods_are_stuck(found, stuck) -> None:
    assert stuck_pods(stateful_set(), [found]) == ([found] if stuck else [])


@pytest.mark.parametrize(
    ("status", "expected"),
    [
        ({"replicas": 3, "readyReplicas": 3}, False),
        ({"replicas": 3, "readyReplicas": 2}, True),
        ({"replicas": 1}, True),
        ({"replicas": 3, "readyReplicas": 3, "currentRevision": "old", "updateRevision": "new"}, True),
        pytest.param({"desiredNumberScheduled": 3, "numberReady": 2}, False, id="a DaemonSet"),
    ],
)
def test_whether_an_update_looks_for_stuck_pods(status, expected) -> None:
    assert may_be_stuck(status) == expected


@pytest.fixture
def warnings(monkeypatch) -> list[str]:
    found = []
    monkeypatch.setattr(pulumi, "warn", found.append)
    monkeypatch.setattr(pulumi, "info", print)
    return found


def deleted(monkeypatch, *stateful_sets) -> list[str]:
    """Return the pods that are deleted if kubectl finds these StatefulSets, one after the other."""
    answers, names = iter(stateful_sets), []

    def kubectl(_self, _option, _namespace, verb, kind="", *arguments, stdin=""):
        if verb == "delete":
            names.extend(each for each in arguments if not each.startswith("-"))
        return json.dumps(
            next(answers) if kind == "statefulset" else {"items": [pod("consul-1", started=(True,)), pod()]}
        )

    monkeypatch.setattr(Kubectl, "run", kubectl)
    asyncio.run(delete_stuck_pods(METADATA, 2, pulumi.ResourceOptions()))
    return names


def test_a_pod_is_deleted_when_kubernetes_has_the_new_template(monkeypatch, warnings) -> None:
    assert deleted(monkeypatch, stateful_set(generation=1, revision="old"), stateful_set()) == ["consul-2"]
    assert warnings == []


@pytest.mark.parametrize(("name", "looks"), [("consul-2", 1), ("consul-1", 2)])
def test_a_watched_server_may_finish_unless_it_is_the_first(monkeypatch, warnings, name, looks) -> None:
    watched = pod(name, started=(False,))
    watched["status"]["containerStatuses"][0]["state"] = {"running": {}}
    answers, calls = [pod(name, started=(True,)), watched], []

    def kubectl(_self, _option, _namespace, verb, kind="", *arguments, stdin=""):
        calls.append(kind if verb == "get" else verb)
        live = stateful_set() | {"spec": {"replicas": 3}}
        return json.dumps({"items": [answers.pop()]} if kind == "pods" else live)

    monkeypatch.setattr(Kubectl, "run", kubectl)
    asyncio.run(delete_stuck_pods(METADATA, 2, pulumi.ResourceOptions(), 60))
    assert (calls.count("pods"), "delete" in calls) == (looks, looks == 1)


def test_nothing_is_deleted_in_another_cluster(monkeypatch, warnings) -> None:
    assert deleted(monkeypatch, stateful_set(uid="theirs")) == []
    assert "another Kubernetes cluster" in warnings[0]


def test_the_wait_has_a_limit(monkeypatch, warnings) -> None:
    monkeypatch.setattr(module, "_WAIT_SECONDS", 0)
    assert deleted(monkeypatch, stateful_set(generation=1)) == []
    assert "has not noticed the new pod template" in warnings[0]


def test_without_kubectl_a_warning_says_what_to_do(monkeypatch, warnings, tmp_path) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    asyncio.run(delete_stuck_pods(METADATA, 2, pulumi.ResourceOptions()))
    assert "kubectl is not on the PATH" in warnings[0]
    assert "kubectl -n consul delete pod" in warnings[0]
