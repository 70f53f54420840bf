"""A rollout of others, Services from a backup, a bad change on two servers, and a deleted ConfigMap."""

import json

from tests.support.consul import wait_for
from tests.support.others import problems, wait_without_problems
from tests.support.ways import crashing


def test_an_update_does_not_interfere_with_a_rollout_of_others(stack, consul):
    consul.kubectl("rollout", "restart", "statefulset", "consul")
    assert "wait for its end" in stack.refused()
    consul.kubectl("rollout", "undo", "statefulset", "consul")
    consul.kubectl("rollout", "status", "statefulset", "consul", timeout=300)
    consul.wait_healthy()
    servers = consul.uids("server")
    stack.up()
    assert consul.uids("server") == servers


def test_restored_services_with_other_addresses_are_repaired(stack, consul):
    consul.consul("kv", "put", "kept", "value")
    services = [
        each for each in consul.objects("services", "--show-managed-fields") if each["spec"]["clusterIP"] != "None"
    ]
    for service in services:
        del service["status"], service["spec"]["clusterIP"], service["spec"]["clusterIPs"]
        del service["metadata"]["uid"], service["metadata"]["resourceVersion"]
    backup = json.dumps({"apiVersion": "v1", "kind": "List", "items": services})
    consul.kubectl("delete", "--filename=-", stdin=backup)
    consul.kubectl("create", "--filename=-", stdin=backup)
    # A backup has no finished Job, and all pods are new.
    consul.kubectl("delete", "jobs", "--all")
    old = {*consul.uids().values()}
    consul.kubectl("delete", "pods", "--all", "--grace-period=1", "--wait=false")
    wait_for("new pods", lambda: len({*consul.uids().values()} - old) == len(old), 180)
    assert "Services differ too. This happens after a restore" in problems(stack)
    assert "Restarted the agents that advertised an old address" in stack.up()
    stack.preview("--expect-no-changes")
    assert consul.consul("kv", "get", "kept") == "value\n"
    wait_without_problems(stack)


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


def test_the_program_runs_the_check_again_before_it_restores_the_agents_config_map(stack, consul):
    servers = consul.uids("server")
    consul.kubectl("delete", "configmap", stack.outputs()["configMapName"])
    with consul.without("consul-0"), stack.updating() as update:
        wait_for("the cause", lambda: "waits: consul-0 is not a healthy voter" in stack.update_log.read_text(), 90)
        assert update.wait(240) != 0
    assert "Not every server is a healthy voter" in stack.update_log.read_text()
    assert {name for name, uid in consul.uids("server").items() if uid != servers[name]} == {"consul-0"}
