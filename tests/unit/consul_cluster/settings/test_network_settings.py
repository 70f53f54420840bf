"""The addresses of nodes, load balancers and agents outside Kubernetes."""

import pytest

from tests.support.parsed_settings import assert_refused

BALANCED = {"serverAddresses": '["10.0.0.1", "10.0.0.2", "10.0.0.3"]'}


@pytest.mark.parametrize(
    ("others", "key", "value"),
    [
        pytest.param(BALANCED, "outsideAgents", '{"vm": "vm.example.com"}', id="an agent without an address"),
        pytest.param({}, "checkAddresses", '["db.example.com"]', id="a check of a name"),
        pytest.param({}, "clusterDns", '"true"', id="an unknown DNS"),
        pytest.param({"domain": "local"}, "clusterDns", '"coredns"', id="a domain that would hide Kubernetes' names"),
        pytest.param({}, "nodeAddresses", '["10.0.0.1/16"]', id="a range that begins with another address"),
    ],
)
def test_an_invalid_setting_is_one_error(others: dict[str, str], key: str, value: str) -> None:
    assert_refused(others, key, value)
