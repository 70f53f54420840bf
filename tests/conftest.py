"""The markers of the three levels, and the report of a failed test."""

import pytest

from tests.support.diagnosis import diagnosis
from tools.devcluster.local_kubernetes import LocalKubernetes

_LEVELS = {"unit": "gate", "gate": "gate", "full": "full", "release": "release"}


def pytest_addoption(parser):
    parser.addoption("--hours", type=float, default=1, help="how long soak.py changes clusters")


# First, so that pytest's option -m sees the markers.
@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(items):
    for item in items:
        if level := _LEVELS.get(item.nodeid.split("/")[1]):
            item.add_marker(level)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item):
    """Add the state of each Kubernetes among a test's fixtures to the report of its failure."""
    report = yield
    if report.failed:
        clusters = {value.name: value for value in item.funcargs.values() if isinstance(value, LocalKubernetes)}
        report.sections += [(f"Kubernetes {name}", diagnosis(cluster)) for name, cluster in clusters.items()]
    return report
