"""The markers of the three levels, and the report of a failed test."""

import pytest

from tests.support.diagnosis import diagnosis
from tools.devcluster.local_kubernetes import LocalKubernetes

_LEVELS = {"unit": "gate", "gate": "gate", "full": "full", "release": "release"}
_RUNNING: dict[str, LocalKubernetes] = {}


def pytest_addoption(parser):
    parser.addoption("--hours", type=float, default=1, help="how long soak.py changes clusters")


# First, so that pytest's option -m sees the markers.
@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(items):
    for item in items:
        if level := _LEVELS.get(item.nodeid.split("/")[1]):
            item.add_marker(level)


@pytest.hookimpl(wrapper=True)
def pytest_fixture_setup(request):
    """Remember each running Kubernetes. A test's own arguments lack it if a fixture that uses it has failed."""
    value = yield
    if isinstance(value, LocalKubernetes):
        _RUNNING[value.name] = value
        request.addfinalizer(lambda: _RUNNING.pop(value.name, None))
    return value


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport():
    """Add the state of each running Kubernetes to the report of a failure."""
    report = yield
    if report.failed:
        report.sections += [(f"Kubernetes {name}", diagnosis(cluster)) for name, cluster in _RUNNING.items()]
    return report
