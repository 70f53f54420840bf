"""Every test belongs to one area of tests/areas.toml, and `make soak` reports all its results."""

import json
import os
import shutil
import subprocess
import sys

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from tests.support.areas import AREAS, DEPTHS, area_of, chosen
from tests.support.calibration import REFERENCE_SECONDS, gap_limit
from tests.support.stack import PROJECT_DIR
from tools.toolchain.cli import _wanted


def run_pytest(folder, *arguments):
    command = [sys.executable, "-m", "pytest", "--quiet", *arguments]
    env = os.environ | {"PYTEST_ADDOPTS": ""}
    return subprocess.run(command, cwd=folder, env=env, capture_output=True, text=True, check=False)


# Prints the file, the area and the depths of each test.
COLLECT = """
import json, pytest
from tests.support.areas import DEPTHS

class Report:
    def pytest_collection_finish(self, session):
        for item in session.items:
            areas = [marker.kwargs["name"] for marker in item.iter_markers("area") if marker.kwargs]
            depths = [depth for depth in DEPTHS if item.get_closest_marker(depth)]
            print("\\nfound", json.dumps([item.nodeid.partition("::")[0], areas, depths]))

raise SystemExit(pytest.main(["--collect-only", "-qq", "--snapshot-warn-unused"], plugins=[Report()]))
"""


def test_each_test_is_in_one_area_that_collects_it_and_each_entry_has_a_test():
    env = os.environ | {"PYTEST_ADDOPTS": ""}
    result = subprocess.run([sys.executable, "-c", COLLECT], cwd=PROJECT_DIR, env=env, capture_output=True, text=True)
    assert result.returncode == 0, result.stdout
    found = [json.loads(line[6:]) for line in result.stdout.splitlines() if line.startswith("found ")]
    assert {file for file, areas, _ in found if len(areas) != 1} == set(), "correct tests/areas.toml"
    assert all(depths == [AREAS[area].depth] for _, (area,), depths in found)
    for name, area in AREAS.items():
        files, paths = {file for file, areas, _ in found if areas == [name]}, area.paths
        assert files, f"the area {name} has no test"
        assert {file for file in files if not file.startswith(tuple(paths))} == set(), f"{name} does not collect them"
        assert [path for path in paths if not any(file.startswith(path) for file in files)] == [], name


def test_a_new_end_to_end_file_is_in_no_area():
    assert area_of("tests/e2e/test_new.py") is None


def test_the_depths_divide_the_areas_and_all_leaves_out_only_the_deep_ones():
    assert not DEPTHS.keys() & AREAS.keys()
    assert sorted(name for depth in DEPTHS for name in chosen(depth)) == sorted(AREAS)
    assert sorted(chosen("all") + chosen("deep")) == sorted(AREAS)


def test_the_toolchain_has_every_part():
    assert _wanted([part for area in AREAS.values() for part in area.parts])


@settings(derandomize=True, database=None, deadline=None, max_examples=30)
@given(
    st.lists(st.sampled_from([*AREAS]), min_size=1, unique=True),
    st.sampled_from([" ", ",", ", "]),
    st.sampled_from([str.lower, str.upper]),
)
def test_areas_are_named_in_any_case_with_commas_or_spaces(names, separator, case):
    assert chosen(case(separator.join(names))) == names


@pytest.mark.parametrize("value", ["", "mseh", "mesh,mseh"])
def test_an_unknown_area_is_refused_with_the_list(value):
    with pytest.raises(SystemExit, match=f"(?s)mesh-faults.*AREA = {value}.* cannot be used"):
        chosen(value)


@pytest.mark.parametrize(
    ("aim", "slowdown", "limit"), [(1, 0.5, 1), (1, 1, 1), (2, 1.5, 3), (1, 50, 3), (5, 3, 10), (60, 3, 60)]
)
def test_the_limit_of_a_gap_follows_the_machine_within_bounds(aim, slowdown, limit):
    assert gap_limit(aim, [slowdown * REFERENCE_SECONDS]) == pytest.approx(limit)


@pytest.mark.parametrize(("slowdown", "options", "code"), [(1, [], 1), (3, [], 0), (3, ["--soak=1"], 1)])
def test_only_a_slow_machine_excuses_a_missed_aim_and_not_in_a_soak(tmp_path, slowdown, options, code):
    shutil.copy(PROJECT_DIR / "tests" / "conftest.py", tmp_path)
    (tmp_path / "test_gaps.py").write_text(
        "from tests.e2e.conftest import check_gap\n"
        "from tests.support import calibration\n"
        f"calibration._probe = lambda: {slowdown * REFERENCE_SECONDS}\n"
        "def test_slow(check_gap): check_gap(2, 1)\n"
        "def test_quick(check_gap): check_gap(0.25, 1)\n"
    )
    result, limit = run_pytest(tmp_path, *options), f"limit {slowdown}.00 s"
    assert result.returncode == code
    report = f"2.00 s, aim 1 s (missed) {limit} test_slow 0.25 s, aim 1 s {limit} test_quick"
    assert report in " ".join(result.stdout.split())
