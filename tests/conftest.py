"""The options with which make selects tests, and the report of the gaps between writes."""

import pytest

from tests.support.areas import AREAS, entries_of


def pytest_addoption(parser):
    parser.addoption("--area", choices=[*AREAS], help="run only the tests of this area of tests/areas.toml")
    parser.addoption("--soak", type=int, metavar="RUNS", help="run only the tests with aims, each fault RUNS times")
    parser.addoption("--hours", type=float, default=1, help="how long soak.py changes clusters")


def pytest_collection_modifyitems(config, items):
    if config.option.area:
        items[:] = [item for item in items if config.option.area in dict(entries_of(item.nodeid))]
    if config.option.soak is not None:
        if config.option.soak < 1:
            raise pytest.UsageError(f"RUNS = {config.option.soak} cannot be used; allowed: 1 or more")
        items[:] = [item for item in items if "check_gap" in item.fixturenames]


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
