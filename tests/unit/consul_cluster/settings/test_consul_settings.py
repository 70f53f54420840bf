"""Consul's timeouts, logs and other configuration."""

import pytest

from tests.support.parsed_settings import assert_refused


@pytest.mark.parametrize(
    ("others", "key", "value"),
    [
        pytest.param({}, "raftMultiplier", "11", id="a multiplier Consul refuses"),
        pytest.param({}, "logLevel", '"loud"', id="an unknown level"),
        pytest.param({}, "recursors", '["dns.example.com"]', id="a DNS server's name"),
        pytest.param({}, "maxValueSize", '"100Ki"', id="smaller values than by default"),
        pytest.param({}, "maxValueSize", '"1Gi"', id="values that Raft cannot replicate in time"),
        pytest.param({}, "serverConfig", '["a"]', id="a configuration that is a list"),
    ],
)
def test_an_invalid_setting_is_one_error(others: dict[str, str], key: str, value: str) -> None:
    assert_refused(others, key, value)
