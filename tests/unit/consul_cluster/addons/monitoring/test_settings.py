"""Where the agents' metrics go."""

import pytest

from consul_cluster.settings import SettingsError
from tests.support.parsed_settings import assert_refused, parse


@pytest.mark.parametrize(
    ("others", "key", "value"),
    [
        pytest.param({}, "metricsSinks", '{"statsd": "metrics"}', id="a sink without a port"),
        pytest.param({}, "uiMetricsUrl", '"prometheus:9090"', id="a URL without https"),
    ],
)
def test_an_invalid_setting_is_one_error(others: dict[str, str], key: str, value: str) -> None:
    assert_refused(others, key, value)


@pytest.mark.parametrize("monitoring", ["annotations", "operator"])
def test_monitoring_requires_the_namespace_of_prometheus(monitoring: str) -> None:
    with pytest.raises(SettingsError) as raised:
        parse({"monitoring": monitoring})
    assert [problem.key for problem in raised.value.problems] == ["monitoringNamespace"]
