"""The pre-flight check and the preStop hook: no update and no deletion takes a server that the majority needs."""

import re
import time

import pytest

from tests.support.consul import Consul, wait_for
from tests.support.operations import consul_cluster
from tests.support.settings import LATER_PATCH
from tests.support.stack import Stack
from tests.support.ways import AUTOMATION, failed_update, nothing_lost

TOO_LITTLE = {"requests": {"memory": "24Mi"}, "limits": {"memory": "24Mi"}}


# The target leaves out the record of the settings.
@pytest.mark.parametrize("way", ["--continue-on-error", "--target=**kubernetes:**", AUTOMATION])
def test_a_failed_pre_flight_check_loses_nothing(stack, consul, changed, way):
    outputs, agents = stack.outputs(), consul.uids()
    fault = {"serverReplicas": 5, "serverResources": TOO_LITTLE, "logLevel": "warn"}
    with stack.configured(changed | fault), nothing_lost(stack, consul):
        assert "serverResources is 24Mi" in failed_update(stack, way)
    assert [name for name, value in stack.outputs().items() if value != outputs[name]] == []
    stack.up()
    assert consul.uids() == agents


def test_no_server_is_restarted_while_another_is_away(stack: Stack, consul: Consul) -> None:
    before = consul.uids()
    changed = {"serverResources": {"requests": {"cpu": "120m", "memory": "128Mi"}}, "logLevel": "warn"}
    with stack.configured(stack.settings | changed), consul.without("consul-0"):
        refused = stack.refused()
        assert "consul-0 is not" in refused
        assert "consul-0 cannot be scheduled" in refused
        assert "allowDegraded" in refused
    consul.wait_healthy(clients=1)
    after = consul.uids()
    assert after == before | {"consul-0": after["consul-0"]}
    status = consul_cluster(stack, "status", stack.name, check=False)
    assert "The last pulumi up of the whole stack failed" in status
    # The way back restarts no agent either.
    stack.up()
    assert consul.uids() == after


def test_a_server_that_the_majority_needs_waits_before_it_stops(consul: Consul) -> None:
    before = consul.uids("server")
    with consul.without("consul-0"):
        # The others have a leader again, but gossip has not found the server dead.
        time.sleep(5)
        consul.kubectl("delete", "pod", "consul-2", "--wait=false")
        for number in range(20):
            assert "Success" in consul.consul("kv", "put", f"while/degraded/{number}", "x", pod="consul-1")
        assert consul.uids("server")["consul-2"] == before["consul-2"]
    consul.wait_healthy(clients=1)
    assert consul.uids("server")["consul-2"] != before["consul-2"]


def test_the_update_names_a_pod_that_cannot_start(stack: Stack, consul: Consul) -> None:
    before, image = consul.uids(), f"localhost:1/consul:{LATER_PATCH}"
    with stack.configured(stack.settings | {"image": image}), stack.updating():
        warning = re.compile("warning: (ErrImagePull|ImagePullBackOff): ")
        wait_for("the warning", lambda: warning.search(stack.update_log.read_text()), 120)
    progress, _, summary = stack.update_log.read_text().partition("Diagnostics:")
    assert f'image "{image}"' in summary
    assert "cannot start, and the update waits for it" in progress
    # The pod of the interrupted update is still there.
    assert "cannot start" not in stack.up()
    assert consul.uids() == before
