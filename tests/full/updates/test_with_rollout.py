"""A failed rollout, a failed Job, and agents that crash."""

import time

import pytest

from tests.support.consul import Consul, wait_for
from tests.support.operations import consul_cluster
from tests.support.settings import E2E_PRODUCTION
from tests.support.stack import Stack
from tests.support.ways import (
    check_outputs,
    crashing,
    failed_update,
    hurried,
    nothing_lost,
    save_plan,
)
from tests.support.writes import writes
from tools.devcluster.faults import kill


def replaced(consul, before):
    return {agent for agent, uid in consul.uids().items() if uid != before.get(agent)}


@pytest.mark.parametrize("way", ["--skip-preview", "--continue-on-error"])
def test_a_failed_rollout_stops_at_the_first_server_and_is_taken_back(stack, consul, changed, way):
    agents, outputs = consul.uids(), stack.outputs()
    with writes(stack, consul):
        bad = changed | {"serverConfig": crashing(4)}
        with stack.configured(bad), hurried(stack, 35), nothing_lost(stack, consul):
            assert "timed out waiting to be Ready" in failed_update(stack, way)
        assert {name for name, value in stack.outputs().items() if value != outputs[name]} <= {"configMapName"}
        assert replaced(consul, agents) == {"consul-2"}
        assert consul.restarts()["consul-2"]
        stack.up()
    check_outputs(stack, consul)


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


def test_a_change_that_has_reached_a_second_server_is_taken_back(stack, consul):
    consul.consul("kv", "put", "two/servers", "kept")
    with stack.configured(stack.settings | {"serverConfig": crashing(4)}), stack.updating():
        wait_for("the first server's crash", lambda: consul.restarts().get("consul-2"), 120)
        consul.kubectl("delete", "pod", "consul-0")
        wait_for("the second server's crashes", lambda: consul.restarts().get("consul-0", 0) > 1, 120)
    with stack.configured(stack.settings | {"allowDegraded": True}):
        stack.up()
    assert consul.consul("kv", "get", "two/servers") == "kept\n"
    stack.up()


def test_a_failed_acl_job_deletes_nothing(stack, consul, changed):
    consul.consul("intention", "create", "web", "cache")
    with stack.configured(changed | {"intentions": {"cache": ["api"]}}), nothing_lost(stack, consul):
        assert "this stack did not write them" in failed_update(stack, "--continue-on-error")
    consul.consul("config", "delete", "-kind=service-intentions", "-name=cache")
    stack.up()
    check_outputs(stack, consul)


def test_no_update_succeeds_if_an_agent_has_crashed_once(stack, consul):
    with stack.configured(stack.settings | {"clientConfig": crashing(2, once=True)}), nothing_lost(stack, consul):
        assert "consul-client-0 has crashed" in failed_update(stack, "--continue-on-error")
    stack.up()
    # A crash between two updates is not theirs.
    consul.run("consul-client-0", "sh", "-c", "kill 1")
    wait_for("the restart", lambda: consul.restarts()["consul-client-0"])
    for clients in (2, 1):
        stack.configure(stack.settings | {"clientReplicas": clients})
        stack.up()


@pytest.mark.parametrize(
    ("flag", "reason"),
    [
        ("--target=**ConfigMap::consul", "the last pre-flight check belongs to an earlier update"),
        ("--exclude=**StatefulSet::consul*", "of consul is left out"),
    ],
    ids=["only the ConfigMap", "without the agents"],
)
def test_no_step_of_a_rolling_update_can_be_left_out(stack, consul, flag, reason):
    agents = consul.uids()
    with stack.configured(stack.settings | {"logLevel": "debug"}), nothing_lost(stack, consul):
        assert reason in stack.refused(flag)
    assert consul.uids() == agents
    stack.up()


def test_no_change_is_confirmed_without_the_health_check(stack, consul):
    with stack.configured(stack.settings | {"gossipKeys": [1, 2]}):
        assert "has left out the health check" in stack.refused("--exclude=**Job::consul-health")
    stack.up()


def test_a_saved_plan_of_a_rolling_update_can_be_applied(stack, consul):
    agents = consul.uids()
    stack.configure(stack.settings | {"logLevel": "error"})
    stack.up(*save_plan(stack))
    assert replaced(consul, agents) == agents.keys()


def test_production_watches_each_server_for_a_minute(cluster, tmp_path):
    stack = Stack(tmp_path, "production", cluster.kubeconfig)
    stack.configure(E2E_PRODUCTION | {"clientReplicas": 1})
    with stack.updated(E2E_PRODUCTION["namespace"]):
        consul = Consul(cluster.kubeconfig, E2E_PRODUCTION["namespace"], stack.outputs()["managementToken"])
        agents = consul.uids()
        with writes(stack, consul), consul.watched("server", 3) as missing:
            with stack.configured(stack.settings | {"serverConfig": crashing(45)}), stack.updating():
                wait_for("the warning", lambda: "Crash: the agent has ended" in stack.update_log.read_text(), 180)
                wait_for("two crashes", lambda: consul.restarts().get("consul-2", 0) > 1, 120)
            assert replaced(consul, agents) == {"consul-2"}
            stack.up()
        assert max(missing) == 1
        # A server whose template stays is not watched.
        consul.kubectl("delete", "pod", "consul-1")
        deleted = time.monotonic()
        consul.wait_healthy(clients=1)
        assert time.monotonic() - deleted < 45
