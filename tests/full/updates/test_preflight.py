"""The pre-flight check and the preStop hook: no update and no deletion takes a server that the majority needs."""

import re
import time

import pytest

from tests.support.consul import Consul, server_names, wait_for
from tests.support.operations import consul_cluster
from tests.support.stack import Stack


def test_no_server_is_restarted_while_another_is_away(stack: Stack, consul: Consul) -> None:
    before = consul.uids()
    changed = {"serverResources": {"requests": {"cpu": "120m", "memory": "128Mi"}}, "logLevel": "warn"}
    with stack.configured(stack.settings | changed), consul.without("consul-0"):
        refused = stack.refused()
        assert "consul-0 is not" in refused
        assert "allowDegraded" in refused
    consul.wait_healthy()
    after = consul.uids()
    assert after == before | {"consul-0": after["consul-0"]}
    status = consul_cluster(stack, "status", stack.name, check=False)
    assert "The last pulumi up of the whole stack failed" in status
    # The way back restarts no agent either.
    stack.up()
    assert consul.uids() == after


def test_a_deleted_service_of_a_server_gets_its_address_back(stack: Stack, consul: Consul) -> None:
    def addresses() -> dict[str, str]:
        services = {item["metadata"]["name"]: item["spec"]["clusterIP"] for item in consul.objects("services")}
        return {server: services[server] for server in server_names(3)}

    before = addresses()
    consul.kubectl("delete", "service", *server_names(3))
    stack.up()
    assert addresses() == before
    stack.preview("--expect-no-changes")
    consul.wait_healthy()


def test_an_update_does_not_interfere_with_a_rollout_of_others(stack: Stack, consul: Consul) -> None:
    consul.kubectl("rollout", "restart", "statefulset", "consul")
    assert "wait for its end" in stack.refused()
    consul.kubectl("rollout", "status", "statefulset", "consul", timeout=300)
    stack.preview("--expect-no-changes")
    # Without kubectl's annotation, the next update of the StatefulSet restarts no server.
    consul.kubectl("rollout", "undo", "statefulset", "consul")
    consul.kubectl("rollout", "status", "statefulset", "consul", timeout=300)
    consul.wait_healthy()
    # Later tests expect a state whose last update has succeeded.
    stack.up()


def test_a_server_that_the_majority_needs_waits_before_it_stops(consul: Consul) -> None:
    before = consul.uids("server")
    with consul.without("consul-0"):
        # The others have a leader again, but gossip has not found the server dead.
        time.sleep(5)
        consul.kubectl("delete", "pod", "consul-2", "--wait=false")
        for number in range(20):
            assert "Success" in consul.consul("kv", "put", f"while/degraded/{number}", "x", pod="consul-1")
        assert consul.uids("server")["consul-2"] == before["consul-2"]
    consul.wait_healthy()
    assert consul.uids("server")["consul-2"] != before["consul-2"]
    consul.consul("kv", "delete", "-recurse", "while/")


def test_the_update_names_a_pod_that_cannot_start_within_30_s(stack: Stack, consul: Consul) -> None:
    before, image = consul.uids(), "localhost:1/consul:1.22.99"
    with stack.configured(stack.settings | {"image": image}), stack.updating():
        warning = re.compile("warning: (ErrImagePull|ImagePullBackOff): ")
        wait_for("the warning", lambda: warning.search(stack.update_log.read_text()), 30)
    progress, _, summary = stack.update_log.read_text().partition("Diagnostics:")
    assert f'image "{image}"' in summary
    assert "cannot start, and the update waits for it" in progress
    # The pod of the interrupted update is still there.
    assert "cannot start" not in stack.up()
    assert consul.uids() == before
