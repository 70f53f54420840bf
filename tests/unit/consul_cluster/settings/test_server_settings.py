"""The number of servers, their resources and their volumes."""

import json

import pytest
from hypothesis import given
from hypothesis import strategies as st

from consul_cluster.all_settings import Settings
from consul_cluster.settings import SettingsError
from tests.support.parsed_settings import assert_refused, parse

PRODUCTION = {"environment": "production"}


@pytest.mark.parametrize(
    ("others", "key", "value"),
    [
        pytest.param({}, "serverReplicas", "4", id="an even number of servers"),
        pytest.param({}, "serverReplicas", "0", id="no server"),
        pytest.param({}, "serverReplicas", "-3", id="a negative number of servers"),
        pytest.param(PRODUCTION, "serverReplicas", "1", id="one server in production"),
        pytest.param({}, "serverReplicas", '"three"', id="a string for a number"),
        pytest.param({}, "serverReplicas", "3.5", id="a fraction for a number"),
        pytest.param({}, "storageSize", '"ten"', id="a size that is no quantity"),
        pytest.param({}, "storageSize", '"0"', id="a size of nothing"),
        pytest.param({}, "storageSize", '"10Mi"', id="Mi for Gi"),
        pytest.param({}, "storageSize", '"1"', id="a size without a unit"),
        pytest.param({}, "storageSize", '"1m"', id="a thousandth of a byte"),
        pytest.param({}, "storageSize", '"1e9999999999"', id="a size beyond all numbers"),
        pytest.param({}, "storageSize", '"10E"', id="a size that Kubernetes cannot hold"),
        pytest.param({}, "storageSize", '"१Gi"', id="a size in other digits"),
        pytest.param({}, "serverResources", '{"requests": {"cpu": "2x"}}', id="a CPU that is no quantity"),
        pytest.param({}, "serverResources", '{"limits": {"cpu": "500Mi"}}', id="memory for a CPU"),
        pytest.param({}, "serverResources", '{"limits": {"memory": "1"}}', id="memory without a unit"),
        pytest.param({}, "serverResources", '{"limits": {"memory": "512m"}}', id="m for M"),
        pytest.param({}, "serverResources", '{"cpu": "1"}', id="an unknown key inside"),
        pytest.param({}, "storageNodes", '["a", "b"]', id="fewer nodes than servers"),
        pytest.param({}, "storageNodes", json.dumps(["n" * 64, "b", "c"]), id="a node's name too long"),
        pytest.param({}, "storageNodes", '"a"', id="a string for a list"),
        pytest.param({}, "storageClass", '"fast"', id="a class and nodes"),
        pytest.param({}, "storagePath", '"disks"', id="a relative path"),
        pytest.param({}, "storagePath", '"/./etc"', id="a path with a dot"),
        pytest.param({}, "storagePath", '"/mnt/../etc"', id="a path that goes back"),
        pytest.param({}, "storagePath", '"/etc"', id="a directory of the system"),
        pytest.param({}, "storagePath", '"/var/lib/kubelet/pods"', id="a directory of Kubernetes"),
    ],
)
def test_an_invalid_setting_is_one_error(others: dict[str, str], key: str, value: str) -> None:
    assert_refused(others, key, value)


@pytest.mark.parametrize(
    ("key", "value"),
    [
        ("serverResources", '{"limits": {"cpu": 0.0625, "memory": "1.2Gi"}}'),
        ("storagePath", "/mnt/disks/"),
        ("storageSize", "1.2Ti"),
    ],
)
def test_an_unusual_value_that_works_is_accepted(key: str, value: str) -> None:
    parse({key: value}).check_new_cluster()


def test_only_development_can_put_two_servers_on_one_disk() -> None:
    nodes = {"storageNodes": '["a", "b", "a"]'}
    assert parse(nodes).storage_nodes == ("a", "b", "a")
    with pytest.raises(SettingsError, match="storageNodes"):
        parse(PRODUCTION | nodes)


@given(st.integers())
def test_server_counts_are_odd_and_small(count: int) -> None:
    config = {"environment": "development", "storageClass": "fast", "serverReplicas": str(count)}
    try:
        accepted = Settings.parse(config).server_replicas
    except SettingsError:
        assert count not in (1, 3, 5, 7)
    else:
        assert accepted == count
        assert count in (1, 3, 5, 7)


def test_a_quantity_can_be_a_number() -> None:
    settings = parse({"serverResources": '{"limits": {"cpu": 1, "memory": "1Gi"}}'})
    assert settings.server_resources.limits.cpu == "1"
