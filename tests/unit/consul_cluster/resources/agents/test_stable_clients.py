"""Which clients keep their address, and how long gossip waits for them."""

import json
from typing import Any

import pytest

from consul_cluster.basics.naming import Naming
from consul_cluster.resources.consul.agent_config import stable_client_config
from tests.support.add_ons import config_problems, configs_of
from tests.support.graph import declare, development

NAMING = Naming("consul", "consul")


def test_a_hundred_clients_keep_their_address() -> None:
    declared = declare(development(client_replicas=101))
    files = declared.of_kind("ConfigMap")["consul-client-addresses"]["data"]
    assert json.loads(files.pop("consul-client-100.json")) == {}
    assert len({json.loads(file)["node_id"] for file in files.values()}) == 100
    assert {"consul-client-99", "consul-client-100"} & declared.of_kind("Service").keys() == {"consul-client-99"}


def test_the_client_of_another_cluster_has_another_id() -> None:
    assert stable_client_config("a", "10.0.0.1")["node_id"] != stable_client_config("a", "10.0.0.2")["node_id"]


@pytest.mark.parametrize(
    "changed", [{"client_kind": "DaemonSet"}, {"server_addresses": ("10.0.8.1", "10.0.8.2", "10.0.8.3")}]
)
def test_gossip_does_not_wait_for_clients_that_leave(changed: dict[str, Any]) -> None:
    settings = development(**changed)
    assert "consul-client-0" not in declare(settings).of_kind("Service")
    assert ["gossip_lan" in config for config in configs_of(settings).values()] == [False, False]


def test_the_owner_may_choose_the_time_limits() -> None:
    settings = development(client_config={"gossip_lan": {"suspicion_mult": 4}, "limits": {"rpc_client_timeout": "1m"}})
    assert [*config_problems(settings)] == []
    configs = configs_of(settings).values()
    found = [(config["gossip_lan"]["suspicion_mult"], config["limits"]["rpc_client_timeout"]) for config in configs]
    assert found == [(30, "8s"), (4, "1m")]
