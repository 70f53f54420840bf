"""The status of a cluster, from what its agents and Kubernetes say."""

from dataclasses import replace
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from consul_cluster.basics.identity import CLIENT, COMPONENT_LABEL, NAME_LABEL, SERVER
from consul_cluster.basics.naming import Naming
from consul_cluster.cli.recorded_clusters import RecordedCluster
from consul_cluster.cli.status.answers import AgentAnswer, Answers
from consul_cluster.cli.status.pod_problems import cannot_start, not_ready
from consul_cluster.cli.status.report import as_text, status
from consul_cluster.resources.kubernetes.pod_state import pod_state
from tests.support.graph import development, record_of
from tests.support.own_ca import own_ca

NOW = datetime.now(UTC)
NAMES = ("consul-0", "consul-1", "consul-2", "consul-client-0")
RUNNING = {
    "metadata": {},
    "spec": {"nodeName": "node-1", "containers": [{"name": "consul", "image": "hashicorp/consul:1.22.6"}]},
    "status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]},
}
ANSWER = AgentAnswer("1.22.6", False, True, 7, NOW + timedelta(days=90), "CN=consul", 20)
ALIVE, LEFT, FAILED = 1, 3, 4


def member(name: str, status: int = ALIVE) -> dict[str, Any]:
    return {"Name": name, "Status": status}


def peer(name: str, *, leader: bool = False, voter: bool = True) -> dict[str, Any]:
    return {"Node": name, "Leader": leader, "Voter": voter}


HEALTHY = Answers(
    pods=dict.fromkeys(NAMES, RUNNING),
    agents=dict.fromkeys(NAMES, ANSWER),
    members=[member(name) for name in NAMES],
    raft_peers=[peer("consul-0"), peer("consul-1", leader=True), peer("consul-2")],
)


def cluster(**settings: Any) -> RecordedCluster:
    """Return a cluster of three servers and a client, with other settings, whose last update succeeded."""
    inputs = development(clientReplicas=1, **settings).model_dump(mode="json", by_alias=True)
    return RecordedCluster(Naming("consul", "shop"), {"consul-ca": own_ca().root}, settings=inputs)


def problems(answers: Answers, **settings: Any) -> list[str]:
    return list(status(cluster(**settings), answers, NOW).problems)


def without(name: str, **pods: Any) -> Answers:
    """Return the answers while an agent does not answer."""
    return replace(HEALTHY, agents={key: answer for key, answer in HEALTHY.agents.items() if key != name}, **pods)


def test_network_policies_without_an_effect_are_a_problem_for_a_mesh_and_else_a_warning() -> None:
    answers = replace(HEALTHY, isolation_problem="open")
    mesh = {"client_namespaces": ["a"], "mesh_namespaces": ["a"], "register_pods": True}
    assert problems(answers, **mesh) == ["open"]
    for settings in ({}, mesh | {"allow_open_mesh": True}):
        found = status(cluster(**settings), answers, NOW)
        assert (found.problems, found.warnings[-1]) == ([], "open")


def test_a_healthy_cluster_has_no_problems() -> None:
    found = status(cluster(), HEALTHY, NOW)
    assert (found.leader, found.voters, found.tolerated_losses, found.problems) == ("consul-1", 3, 1, [])
    assert found.may_restart_servers
    assert [agent.name for agent in found.agents] == [*NAMES]
    assert "consul-1 leads; 3 of 3 voters are ready, and 1 more may fail" in as_text(found)


@pytest.mark.parametrize(("need", "problems"), [(74, []), (75, ["consul-client-0 needs 75 % of its memory limit"])])
def test_an_agent_without_room_for_twice_its_data_is_a_problem(need: int, problems: list[str]) -> None:
    container = RUNNING["spec"]["containers"][0] | {"resources": {"limits": {"memory": "100Mi"}}}
    pods = {**HEALTHY.pods, "consul-client-0": RUNNING | {"spec": {"containers": [container]}}}
    agents = dict.fromkeys(NAMES, replace(ANSWER, memory_need_bytes=need * 2**20))
    found = status(cluster(), replace(HEALTHY, pods=pods, agents=agents), NOW)
    assert [problem.partition(".")[0] for problem in found.problems] == problems
    assert [agent.memory_need_percent for agent in found.agents] == [None, None, None, need]


def test_a_version_without_fixes_is_one_warning_and_no_problem() -> None:
    *_, warning, last = as_text(status(cluster(), HEALTHY, NOW)).splitlines()
    assert warning.startswith("Warning: Consul 1.22.6 gets no more security fixes")
    assert last == "No problems"


@pytest.mark.parametrize(("minutes", "named"), [(50, 0), (70, 1)])
def test_a_logout_that_keeps_failing_is_a_problem(minutes: int, named: int) -> None:
    cron_job = {"status": {"lastSuccessfulTime": (NOW - timedelta(minutes=minutes)).isoformat()}}
    found = status(cluster(), replace(HEALTHY, cron_jobs={"consul-logout": cron_job}), NOW)
    assert ["dead pods keep their tokens" in problem for problem in found.problems] == [True] * named
    assert not found.snapshots_scheduled


def test_a_daemon_set_has_the_clients_that_run() -> None:
    servers = {name: RUNNING | {"metadata": {"labels": {COMPONENT_LABEL: SERVER}}} for name in NAMES[:3]}
    pods = servers | {"consul-client-x": RUNNING | {"metadata": {"labels": {COMPONENT_LABEL: CLIENT}}}}
    members = [*map(member, pods), member("consul-client-of-a-node-that-is-gone", FAILED)]
    answers = replace(HEALTHY, pods=pods, agents=dict.fromkeys(pods, ANSWER), members=members)
    assert problems(answers, clientKind="DaemonSet") == []
    assert problems(answers) != []


def test_the_json_has_the_names_of_the_outputs() -> None:
    printed = status(cluster(), HEALTHY, NOW).model_dump(by_alias=True)
    assert printed["toleratedLosses"] == 1
    assert printed["agents"][0]["certificateExpiry"] == ANSWER.certificate_expiry


def test_a_server_that_is_away_takes_the_margin() -> None:
    found = status(cluster(), replace(without("consul-0"), unready=["consul-0 is not a healthy voter"]), NOW)
    assert (found.voters_that_answer, found.tolerated_losses, found.may_restart_servers) == (2, 0, False)
    assert found.problems == ["consul-0 is not a healthy voter", "consul-0 does not answer"]


@pytest.mark.parametrize(("started", "named"), [(False, 1), (True, 0)], ids=["held after a crash", "without a leader"])
def test_a_crash_is_named_until_the_agent_has_started_again(started, named):
    last = {"terminated": {"reason": "OOMKilled", "exitCode": 137}}
    agent = {"name": "consul", "state": {"running": {}}, "lastState": last, "started": started, "ready": False}
    pod = RUNNING | {"status": {"phase": "Running", "containerStatuses": [agent]}}
    found = problems(replace(HEALTHY, pods={**HEALTHY.pods, "consul-2": pod}))
    crashes = [each for each in found if each.startswith("consul-2: Crash: the agent has ended with OOMKilled")]
    assert ["delete the pod" in each for each in crashes] == [True] * named


def waiting(**state: str) -> dict[str, Any]:
    """Return the pod of a Job whose container waits."""
    statuses = [{"name": "script", "state": {"waiting": state}}]
    return {"metadata": {}, "status": {"phase": "Pending", "containerStatuses": statuses}}


def test_a_job_whose_image_cannot_be_pulled_is_a_problem() -> None:
    pods = {
        "consul-preflight-x": waiting(reason="ErrImagePull", message="hashicorp/consul:1.22.99: not found"),
        "consul-health-x": waiting(reason="ContainerCreating"),
        "consul-acl-x": {"metadata": {}, "status": {"phase": "Pending"}},
        "consul-snapshot-x": {"metadata": {}, "status": {"phase": "Succeeded"}},
    }
    (problem,) = problems(replace(HEALTHY, workload_problems=[*cannot_start(pods)]))
    assert "consul-preflight-x" in problem
    assert "ErrImagePull: hashicorp/consul:1.22.99: not found" in problem


def test_an_init_container_whose_image_cannot_be_pulled_is_a_problem() -> None:
    pod = waiting(reason="PodInitializing")
    pod["status"]["initContainerStatuses"] = [
        {
            "name": "restic",
            "state": {"waiting": {"reason": "ErrImagePull", "message": "restic/restic:0.0.0: not found"}},
        }
    ]
    (problem,) = cannot_start({"consul-snapshot-x": pod})
    assert "restic: ErrImagePull: restic/restic:0.0.0: not found" in problem


def test_servers_that_are_going_down_are_not_counted() -> None:
    stopping = {
        "consul-1": {**RUNNING, "status": {"phase": "Running"}},
        "consul-2": {**RUNNING, "metadata": {"deletionTimestamp": "2030-01-01T00:00:00Z"}},
    }
    found = status(cluster(), replace(HEALTHY, pods={**HEALTHY.pods, **stopping}), NOW)
    assert (found.voters, found.voters_that_answer, found.tolerated_losses) == (3, 1, 0)
    assert "1 of 3 voters are ready, and 0 more may fail" in as_text(found)


def test_without_a_leader_nothing_can_be_written() -> None:
    agents = dict.fromkeys(NAMES, replace(ANSWER, knows_leader=False))
    peers = [peer(name) for name in NAMES[:3]]
    found = status(cluster(), replace(HEALTHY, agents=agents, raft_peers=peers, unready=["no answer within 5 s"]), NOW)
    assert not found.may_restart_servers
    (problem,) = found.problems
    assert problem.startswith("No server leads, so nothing can be written")


# After the snapshot of another cluster was restored, Consul refuses the tokens, and no server is ready.
@pytest.mark.parametrize(
    ("answers", "stopped", "may_lead"),
    [({}, [], True), ({"consul-0": ANSWER}, ["consul-1", "consul-2"], True), ({}, ["consul-1", "consul-2"], False)],
    ids=["no server answers", "a server knows a leader", "most servers have no data"],
)
def test_the_advice_to_recover_needs_proof_that_no_server_leads(
    answers: dict[str, AgentAnswer], stopped: list[str], *, may_lead: bool
) -> None:
    unready = {**RUNNING, "status": {"phase": "Running"}}
    pods = dict.fromkeys(NAMES, unready)
    problem = problems(Answers(pods, answers, stopped))[0]
    assert problem.startswith("No server said who leads" if may_lead else "No server leads")
    assert ("recover" in problem) is not may_lead


def test_servers_that_have_crashed_are_not_taken_for_overloaded() -> None:
    ended = {"name": "consul", "state": {"terminated": {"reason": "Error", "exitCode": 1}}}
    pods = dict.fromkeys(NAMES, RUNNING | {"status": {"phase": "Running", "containerStatuses": [ended]}})
    assert any(problem.startswith("No server leads") for problem in problems(Answers(pods, {})))


def test_a_leader_that_tells_nobody_who_votes_still_leads() -> None:
    agents = {**HEALTHY.agents, "consul-1": replace(ANSWER, leads=True)}
    found = status(cluster(), replace(HEALTHY, agents=agents, raft_peers=(), token_problem="no management token"), NOW)  # noqa: S106
    assert (found.leader, found.problems) == ("consul-1", ["no management token"])


def test_a_cluster_in_which_nobody_answers_has_a_status() -> None:
    found = status(cluster(), Answers({}, {}), NOW)
    assert len(found.problems) == 1 + len(NAMES)
    assert "consul-2 is unknown in the cluster; its pod: missing" in found.problems
    assert "no known leader; no server tells who votes" in as_text(found)


def test_an_agent_outside_kubernetes_has_no_pod() -> None:
    declared = replace(cluster(), record=record_of({"outsideAgents": ["vm-1"]}))

    def found(*members: dict[str, Any]) -> list[str]:
        return list(status(declared, replace(HEALTHY, members=[*HEALTHY.members, *members]), NOW).problems)

    assert found(member("vm-1")) == []
    assert found(member("vm-1", FAILED)) == ["vm-1, an agent outside Kubernetes, is failed in the cluster"]
    assert found() == ["vm-1, an agent outside Kubernetes, is unknown in the cluster"]


@pytest.mark.parametrize(
    ("changed", "problem"),
    [
        ({"members": [*HEALTHY.members, member("stranger")]}, "stranger is not declared"),
        ({"members": [*HEALTHY.members, member("consul-3", LEFT)]}, None),
        ({"members": [member("consul-client-0", FAILED), *HEALTHY.members[:3]]}, "consul-client-0 is failed"),
        ({"update_problem": "The last pulumi up did not succeed"}, "The last pulumi up did not succeed"),
        ({"token_problem": "Consul lacks 1 of the 7 declared tokens"}, "Consul lacks 1 of the 7 declared tokens"),
        ({"raft_peers": [*HEALTHY.raft_peers, peer("consul-3", voter=False)]}, "consul-3 is not declared"),
        ({"agents": {"consul-0": replace(ANSWER, disk_used_percent=80)}}, "The disk of consul-0 is 80 % full"),
        ({"agents": {"consul-0": replace(ANSWER, version="1.22.5")}}, "different versions: 1.22.5, 1.22.6"),
        ({"agents": {"consul-0": replace(ANSWER, certificate_expiry=NOW)}}, f"consul-0 ends on {NOW:%F}"),
        (
            {"agents": {"consul-0": replace(ANSWER, certificate_subject="OU = trusts CA 2 1 key 3; CN = consul")}},
            "consul-0 has a certificate of CA 2 with key 3 and trusts the CAs [2, 1]",
        ),
    ],
    ids=[
        "stranger",
        "left",
        "failed",
        "update",
        "tokens",
        "removed server",
        "disk",
        "version",
        "certificate",
        "keys",
    ],
)
def test_one_difference(changed: dict[str, Any], problem: str | None) -> None:
    if "agents" in changed:
        changed = {"agents": {**HEALTHY.agents, **changed["agents"]}}
    found = problems(replace(HEALTHY, **changed))
    assert len(found) == (problem is not None)
    assert (problem or "") in "".join(found)


def test_a_server_that_an_update_may_be_removing() -> None:
    (found,) = problems(replace(HEALTHY, members=[*HEALTHY.members, member("consul-3")]))
    assert found == ("consul-3 is not declared. If no update is running, run pulumi up, or find out who has started it")


def test_keys_of_an_update_that_did_not_finish() -> None:
    (found,) = problems(HEALTHY, gossipKeys=(1, 2))
    assert found.startswith("gossipKeys is [1, 2], but the last successful update had [1]")


def test_a_ca_that_ends_soon() -> None:
    found = status(cluster(), HEALTHY, NOW + timedelta(days=365 * 100)).problems
    assert any(problem.startswith("The certificate of the CA ends on") for problem in found)


@pytest.mark.parametrize(
    ("pod", "state"),
    [
        (None, "missing"),
        (RUNNING, "Running"),
        ({**RUNNING, "metadata": {"deletionTimestamp": "2030-01-01T00:00:00Z"}}, "Terminating"),
        (
            {
                "metadata": {},
                "status": {
                    "phase": "Pending",
                    "conditions": [{"type": "PodScheduled", "status": "False", "message": "0/3 nodes are available"}],
                },
            },
            "Pending: 0/3 nodes are available",
        ),
        (
            {
                "metadata": {},
                "status": {
                    "phase": "Running",
                    "containerStatuses": [{"name": "log", "state": {"waiting": {"reason": "CrashLoopBackOff"}}}],
                },
            },
            "log: CrashLoopBackOff",
        ),
        (
            {
                "metadata": {},
                "status": {
                    "phase": "Running",
                    "containerStatuses": [
                        {
                            "name": "consul",
                            "state": {"waiting": {"reason": "CrashLoopBackOff", "message": "back-off 10s"}},
                            "lastState": {"terminated": {"message": "starting\nno space left on device\n"}},
                        }
                    ],
                },
            },
            "CrashLoopBackOff: no space left on device",
        ),
        ({"metadata": {}, "status": {"phase": "Running"}}, "Running, not ready"),
    ],
    ids=["missing", "ready", "deleted", "pending", "a crashing sidecar", "crashing with a log", "not ready"],
)
def test_what_kubernetes_says_about_a_pod(pod: dict[str, Any] | None, state: str) -> None:
    assert pod_state(pod) == state


def test_a_gateway_that_is_not_ready_is_a_problem_unless_it_is_ending() -> None:
    def pod(workload: str, status: Any, **metadata: str) -> dict[str, Any]:
        return {"metadata": {"labels": {NAME_LABEL: workload}, **metadata}, "status": status}

    pods = {
        "ready": pod("gateway", RUNNING["status"]),
        "stuck": pod("gateway", {"phase": "Pending"}),
        "ending": pod("gateway", {"phase": "Running"}, deletionTimestamp="2030-01-01T00:00:00Z"),
        "other": pod("web", {"phase": "Pending"}),
    }
    assert [problem.partition(",")[0] for problem in not_ready(pods, ["gateway"])] == ["stuck"]
    assert "The Deployment watch has no pod" in "".join(not_ready(pods, ["watch"]))
