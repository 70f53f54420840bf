"""The limits that the cluster's owner may raise, and watches."""

from typing import Any

import pytest

from consul_cluster.basics.naming import Naming
from consul_cluster.consul.merged_config import unequal_limits
from consul_cluster.consul.outside_agents import outside_config
from tests.support.add_ons import config_problems, configs_of
from tests.support.graph import development

NAMING = Naming("consul", "consul")
WATCH = {"type": "key", "key": "a", "handler_type": "http", "http_handler_config": {"path": "http://127.0.0.1"}}


def limits(key: str, **changes: Any) -> list[Any]:
    """Return a limit of the servers and of the clients."""
    settings = development(**changes)
    assert [*config_problems(settings)] == []
    return [config["limits"].get(key) for config in configs_of(settings).values()]


def test_the_limit_of_connections_can_be_raised() -> None:
    key = "http_max_conns_per_client"
    assert limits(key, client_config={"limits": {key: 1000}}) == [200, 1000]
    assert limits(key, server_config={"Limits": {key.upper(): 1000}}) == [1000, 200]


def test_all_agents_have_the_same_limit_of_values() -> None:
    assert limits("kv_max_value_size") == [None, None]
    assert limits("kv_max_value_size", max_value_size="2Mi") == [2 * 2**20] * 2
    assert limits("txn_max_req_len", max_value_size="2Mi") == [4 * 2**20] * 2
    addresses = ("10.0.0.1", "10.0.0.2", "10.0.0.3")
    settings = development(max_value_size="2Mi", server_addresses=addresses, outside_agents={"vm": "10.0.0.9"})
    assert outside_config(settings, "vm", "key", None, {})["limits"]["kv_max_value_size"] == 2 * 2**20


def test_a_limit_of_values_for_one_role_is_a_warning() -> None:
    larger = {"limits": {"kv_max_value_size": 2**20}}
    (warning,) = unequal_limits(NAMING, development(server_config=larger))
    assert "Set maxValueSize instead" in warning
    assert [*unequal_limits(NAMING, development(server_config=larger, client_config=larger))] == []
    (problem,) = config_problems(development(server_config=larger, max_value_size="2Mi"))
    assert "limits.kv_max_value_size, because maxValueSize is set" in problem.reason


@pytest.mark.parametrize(
    ("changes", "refused"),
    [
        ({"client_config": {"watches": [WATCH]}}, True),
        ({"server_config": {"Watches": WATCH}}, True),
        ({"client_config": {"watches": [WATCH | {"token": "own"}]}}, False),
        ({"client_config": {"watches": [WATCH]}, "acl_enabled": False}, False),
    ],
)
def test_a_watch_that_would_see_nothing_is_refused(changes: dict[str, Any], refused: bool) -> None:
    problems = config_problems(development(**changes))
    assert ["show its watches nothing" in str(problem) for problem in problems] == [True] * refused
