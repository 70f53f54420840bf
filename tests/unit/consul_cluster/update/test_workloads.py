"""Workloads that an interrupted update has changed, that restart, or whose servers will not come back."""

import pytest

from consul_cluster.update.hooks.restarts import restart_line
from consul_cluster.update.interrupted import interrupted_workloads, reapplied
from consul_cluster.update.live.findings import stuck_servers
from tests.support.graph import development

URN = "urn:pulumi:dev::a::consul-cluster:index:ConsulCluster$kubernetes:apps/v1:Deployment::consul-sync"


def workload(revision, uid="a"):
    return {"metadata": {"uid": uid, "annotations": {"consul-cluster/revision": revision}}}


def test_a_workload_with_another_revision_is_applied_again_once():
    state = {URN: workload("good")}
    assert interrupted_workloads(state, [workload("good"), workload("bad", uid="other")]) == reapplied(state) == {}
    found = interrupted_workloads(state, [workload("bad")])
    assert reapplied(found).keys() == {"consul-sync"}
    assert interrupted_workloads(found, [*found.values()]) == {}


@pytest.mark.parametrize(
    ("fields", "changed", "line"),
    [
        (
            {"consul-client": ["a"], "consul": ["a"]},
            ["intentions", "logLevel"],
            "the servers and the clients of the cluster consul. The reason: a change of logLevel",
        ),
        ({"consul-sync": ["a"]}, ["syncImage"], "consul-sync of the cluster consul. The reason: a change of syncImage"),
        (
            {"consul": ["spec.a"]},
            ["snapshotsKept"],
            "the servers of the cluster consul. The reason: a change of spec.a",
        ),
        ({"consul": []}, [], "the servers of the cluster consul. The reason: an interrupted update has changed them"),
    ],
)
def test_one_line_says_what_restarts_and_why(fields, changed, line):
    assert restart_line("consul", fields, changed, development()) == f"This update restarts {line}"


def crashing(name, restarts):
    ended = {"terminated": {"reason": "Error", "exitCode": 1, "message": "no space"}}
    status = {"phase": "Running", "containerStatuses": [{"name": "consul", "restartCount": restarts, "state": ended}]}
    return {"kind": "Pod", "metadata": {"name": name}, "spec": {"nodeName": "a"}, "status": status}


def test_a_server_is_stuck_if_it_keeps_crashing_or_has_no_node():
    unscheduled = {
        "phase": "Pending",
        "conditions": [{"type": "PodScheduled", "status": "False", "message": "No room"}],
    }
    pods = [crashing("s-0", 1), crashing("s-1", 2), crashing("s-2", 0) | {"spec": {}, "status": unscheduled}]
    pods += [crashing("last", 9), crashing("removed", 9)]
    assert [*stuck_servers(["s-0", "s-1", "s-2", "last"], pods)] == [
        "s-1 keeps crashing. Crash: the agent has ended with Error, exit code 1. It said: no space",
        "s-2 cannot be scheduled. Pending: No room",
    ]
