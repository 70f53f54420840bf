"""Rolling updates whose subject needs no second server: a saved plan, and a client that crashes."""

import pytest

from tests.support.consul import Consul, wait_for
from tests.support.ways import crashing, failed_update, nothing_lost, save_plan


@pytest.fixture(scope="module")
def stack(small):
    return small


@pytest.fixture(scope="module")
def consul(cluster, stack):
    return Consul(cluster.kubeconfig, stack.settings["namespace"], stack.outputs()["managementToken"])


def test_a_saved_plan_of_a_rolling_update_can_be_applied(stack, consul):
    agents = consul.uids()
    stack.configure(stack.settings | {"logLevel": "error"})
    stack.up(*save_plan(stack))
    assert not {*agents.values()} & {*consul.uids().values()}


def test_no_update_succeeds_if_an_agent_has_crashed_once(stack, consul):
    with stack.configured(stack.settings | {"clientConfig": crashing(2, once=True)}), nothing_lost(stack, consul):
        assert "consul-client-0 has crashed" in failed_update(stack, "--continue-on-error")
    stack.up()
    # A crash between two updates is not theirs.
    consul.run("consul-client-0", "sh", "-c", "kill 1")
    wait_for("the restart", lambda: consul.restarts()["consul-client-0"])
    stack.configure(stack.settings | {"clientReplicas": 2})
    stack.up()
