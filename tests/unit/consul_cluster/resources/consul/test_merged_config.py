"""The limits that the cluster's owner may raise, watches, and the options of the CA."""

from typing import Any

import pytest

from consul_cluster.basics.naming import Naming
from consul_cluster.resources.consul.merged_config import initial_ca_options, unequal_limits
from consul_cluster.resources.consul.outside_agents import outside_config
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


@pytest.mark.parametrize("setting", ["server_config", "client_config"])
@pytest.mark.parametrize(
    ("config", "key"),
    [
        ({"connect": {"ca_config": {"private_key": "hunter2", "leaf_cert_ttl": "1h"}}}, "private_key"),
        ({"Connect": {"CA_Config": {"PrivateKey": "hunter2"}}}, "PrivateKey"),
        ({"connect": [{"ca_config": [{"token": "hunter2"}]}]}, "token"),
        ({"connect": {"ca_config": {"auth_method": {"params": {"jwt": "hunter2"}}}}}, "auth_method"),
        ({"connect": {"ca_config": {"address": "hunter2", "root_cert": "hunter2"}}}, "address, root_cert"),
    ],
)
def test_a_cas_key_or_another_cas_option_is_refused_and_not_shown(setting: str, config: Any, key: str) -> None:
    (problem,) = config_problems(development(**{setting: config}))
    assert f"connect.ca_config must not have {key}:" in str(problem)
    assert "hunter2" not in f"{problem} {problem.in_python()} {problem!r}"


def test_the_options_of_the_built_in_ca_stay_allowed_with_a_warning() -> None:
    config = {"connect": {"ca_config": {"LeafCertTTL": "24h", "private_key_type": "rsa", "private_key": ""}}}
    settings = development(server_config=config, client_config=config)
    assert [*config_problems(settings)] == []
    (warning,) = initial_ca_options(settings)
    assert "LeafCertTTL, private_key_type in connect.ca_config, which Consul reads only when it forms" in warning
    assert [*initial_ca_options(development())] == []
