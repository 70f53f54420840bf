"""Every test belongs to one area of tests/areas.toml, and `make soak` reports all its results."""

import os
import shutil
import subprocess
import sys

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from tests.support.areas import AREAS, chosen, entries_of, stages
from tests.support.calibration import REFERENCE_SECONDS, gap_limit
from tests.support.stack import PROJECT_DIR
from tools.toolchain.cli import _wanted


def run_pytest(folder, *arguments):
    command = [sys.executable, "-m", "pytest", "--quiet", *arguments]
    env = os.environ | {"PYTEST_ADDOPTS": ""}
    return subprocess.run(command, cwd=folder, env=env, capture_output=True, text=True, check=False)


def test_each_test_is_in_one_area_and_each_entry_has_a_test():
    result = run_pytest(PROJECT_DIR, "--collect-only", "--snapshot-warn-unused")
    assert result.returncode == 0, result.stdout
    found = {test: entries_of(test) for test in result.stdout.splitlines() if test.startswith("tests/")}
    assert {test: entries for test, entries in found.items() if len(entries) != 1} == {}, "correct tests/areas.toml"
    declared = {(name, entry) for name, area in AREAS.items() for entry in area.tests}
    assert declared == {entry for (entry,) in found.values()}


def test_a_new_end_to_end_file_is_in_no_area():
    assert entries_of("tests/e2e/test_new.py::test_it") == []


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


def test_only_areas_that_share_run_beside_a_cluster():
    assert stages(["unit", "previews", "ways", "quick", "journey"]) == [
        (None, ["previews"]),
        ("ways", ["unit", "quick"]),
        (None, ["journey"]),
    ]


@given(st.lists(st.sampled_from([*AREAS]), unique=True))
@settings(derandomize=True, database=None, deadline=None)
def test_each_area_runs_once(names):
    ran = [name for background, others in stages(names) for name in (background, *others) if name]
    assert sorted(ran) == sorted(names)


@pytest.mark.parametrize("value", ["", "mseh", "mesh,mseh"])
def test_an_unknown_area_is_refused_with_the_list(value):
    with pytest.raises(SystemExit, match=f"(?s)AREA = {value}.* cannot be used.*mesh-faults"):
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
