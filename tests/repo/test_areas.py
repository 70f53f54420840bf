"""Every test belongs to one area of tests/areas.toml, and `make soak` reports all its results."""

import os
import shutil
import subprocess
import sys

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from tests.support.areas import AREAS, chosen, entries_of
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


@pytest.mark.parametrize("value", ["", "mseh", "mesh,mseh"])
def test_an_unknown_area_is_refused_with_the_list(value):
    with pytest.raises(SystemExit, match=f"(?s)AREA = {value}.* cannot be used.*mesh-faults"):
        chosen(value)


@pytest.mark.parametrize(("gap", "options", "code"), [(2, [], 0), (2, ["--soak=1"], 1), (11, [], 1)])
def test_a_missed_aim_fails_only_a_soak_and_an_outage_every_run(tmp_path, gap, options, code):
    shutil.copy(PROJECT_DIR / "tests" / "conftest.py", tmp_path)
    (tmp_path / "test_gaps.py").write_text(
        "from tests.e2e.conftest import check_gap\n"
        f"def test_slow(check_gap): check_gap({gap}, 1)\n"
        "def test_quick(check_gap): check_gap(0.25, 1)\n"
    )
    result = run_pytest(tmp_path, *options)
    assert result.returncode == code
    assert f"{gap}.00 s, aim 1 s (missed) test_slow 0.25 s, aim 1 s test_quick" in " ".join(result.stdout.split())
