"""Why a rollout or a Job waits, when somebody else is the cause."""

import pytest

from consul_cluster.cli.status.pod_problems import crashed
from consul_cluster.resources.kubernetes.pod_state import (
    added_container,
    crash,
    crash_remedy,
    paused_rollout,
    slow_deletion,
)
from tests.support.live_objects import named

TEMPLATE = {"spec": {"containers": [{"name": "own"}]}}
RUNS, ENDED, WAITS = {"running": {}}, {"terminated": {}}, {"waiting": {"reason": "PodInitializing"}}


def status(name, state, ready=False):
    return {"name": name, "state": state, "ready": ready}


@pytest.mark.parametrize(
    ("restart", "phase", "starters", "containers", "said"),
    [
        ("Never", "Running", [], [status("own", ENDED), status("proxy", RUNS, True)], "keeps running"),
        ("Never", "Running", [], [status("own", RUNS), status("proxy", RUNS)], ""),
        ("Never", "Running", [status("proxy", RUNS)], [status("own", ENDED)], ""),
        ("Never", "Pending", [status("proxy", RUNS)], [status("own", WAITS)], "is not ready"),
        ("Always", "Running", [], [status("own", RUNS, True), status("proxy", RUNS)], "is not ready"),
        ("Always", "Running", [status("proxy", RUNS)], [status("own", RUNS, True)], "is not ready"),
        ("Always", "Running", [status("proxy", ENDED, True)], [status("own", RUNS)], ""),
        ("Always", "Pending", [], [status("own", WAITS), status("proxy", WAITS)], ""),
    ],
)
def test_an_added_container_is_named_only_if_it_holds_the_pod_up(restart, phase, starters, containers, said):
    statuses = {"phase": phase, "initContainerStatuses": starters, "containerStatuses": containers}
    found = added_container(named("Pod", "a", spec={"restartPolicy": restart}, status=statuses), TEMPLATE)
    assert (f"proxy, which {said}" in found, bool(found)) == (bool(said), bool(said))


def test_a_slow_deletion_is_named_if_others_cause_it():
    pod = named("Pod", "a", True, spec={"nodeName": "n"}, status={})
    assert slow_deletion(pod) == ""
    assert "node n does not answer" in slow_deletion(pod | {"status": {"conditions": [{"reason": "NodeNotReady"}]}})
    pod["metadata"]["finalizers"] = ["example.com/hold"]
    assert "finalizer example.com/hold" in slow_deletion(pod)


@pytest.mark.parametrize(
    ("strategy", "said"),
    [({"type": "OnDelete"}, "OnDelete"), ({"rollingUpdate": {"partition": 2}}, "the partition 2"), ({}, "")],
)
def test_a_paused_rollout(strategy, said):
    found = paused_rollout(named("StatefulSet", "consul", spec={"updateStrategy": strategy}))
    assert (f"has set {said} in" in found, bool(found)) == (bool(said), bool(said))


def test_a_crash_is_named_by_its_cause():
    log = '[ERROR] agent: Error starting agent: error="Failed to start Raft"\n[INFO]  agent: Exit code: code=1\n'
    ended = {"terminated": {"reason": "Error", "exitCode": 1, "message": log}}
    pod = named("Pod", "a", status={"phase": "Running", "containerStatuses": [status("consul", ended)]})
    assert crash(pod).endswith('error="Failed to start Raft"')


@pytest.mark.parametrize(
    ("cause", "is_damage"),
    [
        ("invalid database", True),
        ("failed to load any existing snapshots", True),
        ("no space left on device", False),
        ("open raft/wal/wal-meta.db: permission denied", False),
        ("mkdir raft: read-only file system", False),
        ("SnapshotInterval is too low", False),
        ("ProtocolVersion 9 must be >= 1 and <= 3", False),
    ],
)
def test_repair_is_advised_only_for_damaged_data_and_after_a_rollback(cause, is_damage):
    remedy = crash_remedy(f"Failed to start Raft: {cause}", "a", "b")
    assert remedy.startswith("If a change has caused the crash, roll it back")
    assert ("consul-cluster repair a b" in remedy) == is_damage


@pytest.mark.parametrize(
    ("start", "said"),
    [("fatal error: malformed GOMEMLIMIT\n", "malformed GOMEMLIMIT"), ("", "kubectl logs --previous")],
)
def test_a_stack_trace_is_quoted_by_its_cause(start, said):
    message = f"{start}runtime.rt0_go()\n\truntime/asm_amd64.s:373 +0x123 fp=0x7ffc pc=0x494ac3\n"
    ended = {"terminated": {"reason": "Error", "exitCode": 2, "message": message}}
    pod = {"metadata": {}, "status": {"phase": "Running", "containerStatuses": [status("consul", ended)]}}
    assert crash(pod).endswith(said)


@pytest.mark.parametrize(
    ("message", "volume", "is_owner"),
    [
        ("failed to setup node ID: open /consul/data/node-id: permission denied", "persistentVolumeClaim", True),
        ("Failed to start Raft: mkdir /consul/data/raft: permission denied", "persistentVolumeClaim", True),
        ("open /var/log/consul.log: permission denied", "persistentVolumeClaim", False),
        ("open /consul/data/node-id: permission denied", "emptyDir", False),
    ],
)
def test_a_volume_of_another_user_gets_chown_instead_of_a_rollback(message, volume, is_owner):
    ended = {"terminated": {"reason": "Error", "exitCode": 1, "message": message}}
    spec = {
        "securityContext": {"fsGroup": 8},
        "containers": [{"securityContext": {"runAsUser": 7}}],
        "volumes": [{volume: {"claimName": "data-a"}}],
    }
    pod = named("Pod", "a", spec=spec, status={"phase": "Running", "containerStatuses": [status("consul", ended)]})
    (said,) = crashed("prod", {"a": pod})
    assert message in said
    assert ("claim data-a" in said, "chown -R 7:8" in said, "roll it back" not in said) == (is_owner,) * 3
