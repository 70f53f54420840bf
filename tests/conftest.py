"""The options with which make selects tests, and the report of the gaps between writes."""

import pytest

from tests.support.areas import AREAS, DEPTHS, area_of


def pytest_addoption(parser):
    parser.addoption("--area", choices=[*AREAS], help="run only the tests of this area of tests/areas.toml")
    parser.addoption("--soak", type=int, metavar="RUNS", help="run only the tests with aims, each fault RUNS times")
    parser.addoption("--hours", type=float, default=1, help="how long soak.py changes clusters")


def pytest_configure(config):
    config.addinivalue_line("markers", "area(name): the test's area in tests/areas.toml; by default that of its file")
    for depth, about in DEPTHS.items():
        config.addinivalue_line("markers", f"{depth}: {about}")


# First, so that pytest's option -m sees the markers.
@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(config, items):
    areas = {item: _mark(item) for item in items}
    if config.option.area:
        items[:] = [item for item in items if areas[item] == config.option.area]
    if config.option.soak is not None:
        if config.option.soak < 1:
            raise pytest.UsageError(f"RUNS = {config.option.soak} cannot be used; allowed: 1 or more")
        items[:] = [item for item in items if "check_gap" in item.fixturenames]


def _mark(item):
    """Give a test the markers of its area and its depth, and return the area."""
    marker = item.get_closest_marker("area")
    area = marker.args[0] if marker else area_of(item.nodeid.partition("::")[0])
    if area in AREAS:
        item.add_marker(pytest.mark.area(name=area))
        item.add_marker(AREAS[area].depth)
    return area


def pytest_sessionfinish(session):
    """Print what the fixture `check_gap` has noted. A missed aim fails `make soak`."""
    items = getattr(session, "items", ())
    gaps = [(item.name, *value) for item in items for key, value in item.user_properties if key == "gap"]
    if gaps:
        print("\n\nThe longest gap between two writes:")
    for test, seconds, aim, limit in gaps:
        print(f"{seconds:6.2f} s, aim {aim:4g} s {'(missed)' if seconds > aim else '':8} limit {limit:5.2f} s {test}")
        if seconds > aim and session.config.option.soak:
            session.exitstatus = pytest.ExitCode.TESTS_FAILED
