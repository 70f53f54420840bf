"""A failed Job, steps that are left out, a server that crashes once, and a rolling update that fails."""

from tests.support.consul import wait_for
from tests.support.operations import consul_cluster
from tests.support.ways import check_outputs, crashing, failed_update, hurried, nothing_lost
from tests.support.writes import writes
from tools.devcluster.faults import kill


def replaced(consul, before):
    return {agent for agent, uid in consul.uids().items() if uid != before.get(agent)}


def test_a_failed_acl_job_deletes_nothing(stack, consul, changed):
    consul.consul("intention", "create", "web", "cache")
    with stack.configured(changed | {"intentions": {"cache": ["api"]}}), nothing_lost(stack, consul):
        assert "this stack did not write them" in failed_update(stack, "--continue-on-error")
    consul.consul("config", "delete", "-kind=service-intentions", "-name=cache")
    stack.up()
    check_outputs(stack, consul)


def test_no_change_is_confirmed_without_the_health_check(stack, consul):
    with stack.configured(stack.settings | {"gossipKeys": [1, 2]}):
        assert "has left out the health check" in stack.refused("--exclude=**Job::consul-health")
    stack.up()


def test_no_step_of_a_rolling_update_can_be_left_out(stack, consul):
    """The second update replaces the agents' ConfigMap. The next test's rolling update gives the agents a new one."""
    agents = consul.uids()
    for flag, reason in (
        ("--target=**ConfigMap::consul", "belongs to an earlier update"),
        ("--exclude=**StatefulSet::consul*", "of consul is left out"),
    ):
        with stack.configured(stack.settings | {"logLevel": "debug"}), nothing_lost(stack, consul):
            assert reason in stack.refused(flag)
    assert consul.uids() == agents


def test_a_change_goes_on_after_the_pod_of_a_crashed_server_is_deleted(cluster, stack, consul):
    agents = consul.uids()
    stack.configure(stack.settings | {"serverConfig": {"session_ttl_min": "11s"}})
    with stack.updating() as update:
        wait_for("the new pod", lambda: "consul-2" in replaced(consul, agents), 120)
        wait_for("its agent", lambda: consul.run("consul-2", "sh", "-c", "cat ${TMPDIR:-/tmp}/starts"))
        kill(cluster, consul.namespace, "consul-2")
        wait_for("the advice", lambda: "delete the pod" in stack.update_log.read_text(), 90)
        assert "consul-2: Crash: " in consul_cluster(stack, "status", stack.name, check=False)
        assert replaced(consul, agents) == {"consul-2"}
        consul.kubectl("delete", "pod", "consul-2")
        assert update.wait(300) == 0
    assert replaced(consul, agents) >= consul.uids("server").keys()


def test_a_failed_rollout_stops_at_the_first_server_and_is_taken_back(stack, consul, changed):
    agents, outputs = consul.uids(), stack.outputs()
    with writes(stack, consul):
        bad = changed | {"serverConfig": crashing(4)}
        with stack.configured(bad), hurried(stack, 35), nothing_lost(stack, consul):
            assert "timed out waiting to be Ready" in failed_update(stack, "--continue-on-error")
        assert {name for name, value in stack.outputs().items() if value != outputs[name]} <= {"configMapName"}
        assert replaced(consul, agents) == {"consul-2"}
        assert consul.restarts()["consul-2"]
        stack.up()
    check_outputs(stack, consul)
