"""The runner of areas, in a small project with real tests of its own."""

import os
import shutil
import signal
import subprocess
import sys

import pytest

from tests.support.consul import wait_for
from tests.support.runner import next_area
from tests.support.stack import PROJECT_DIR

# Each test notes that it has run, and fails or waits while a file says so. Git ignores .state.
TEST = """
import pathlib, time

def test_it():
    state, name = pathlib.Path(".state"), pathlib.Path(__file__).stem.removeprefix("test_")
    with (state / "ran").open("a") as ran:
        print(name, file=ran)
    time.sleep(60 if (state / f"{name}-waits").exists() else 0)
    assert not (state / f"{name}-fails").exists(), "the reason"
"""


@pytest.fixture
def project(tmp_path):
    (tmp_path / "tests/support").mkdir(parents=True)
    (tmp_path / ".state").mkdir()
    for file in ("__init__", "conftest", "support/__init__", "support/areas", "support/results", "support/runner"):
        shutil.copy(PROJECT_DIR / f"tests/{file}.py", tmp_path / f"tests/{file}.py")
    for name in "ab":
        (tmp_path / f"tests/test_{name}.py").write_text(TEST)
    areas = (f'[{name}]\nabout = "{name}"\ntests = ["test_{name}.py"]\n' for name in "ab")
    (tmp_path / "tests/areas.toml").write_text("".join(areas))
    (tmp_path / ".gitignore").write_text(".state\n__pycache__\n.pytest_cache\n")
    subprocess.run(["git", "init", "--quiet"], cwd=tmp_path, check=True)
    return tmp_path


def started(project, *arguments, options=""):
    (project / ".state/ran").write_text("")
    env = os.environ | {"PYTEST_ADDOPTS": options, "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", "PYTHONPATH": ""}
    command = [sys.executable, "-m", "tests.support.runner", "all", *arguments]
    return subprocess.Popen(
        command,
        cwd=project,
        env=env,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        process_group=0,
        # A shell starts background commands with Ctrl-C ignored.
        preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL),
    )


def ran(project):
    return sorted((project / ".state/ran").read_text().split())


def run(project, *arguments, options=""):
    """Return the exit status, the areas that have run, and the output in one line."""
    runner = started(project, *arguments, options=options)
    printed = " ".join(runner.communicate(timeout=120)[0].split())
    return runner.returncode, ran(project), printed


def test_a_second_run_repeats_only_what_has_failed_or_changed(project):
    (project / ".state/b-fails").touch()
    status, areas, printed = run(project, "--jobs=2")
    assert (status, areas) == (1, ["a", "b"])
    assert "the reason" in printed
    assert "FAILED: 1 of 2 areas passed, 2 tests, 1 failed, 0 skipped, in" in printed
    (project / ".state/b-fails").unlink()
    status, areas, printed = run(project)
    assert (status, areas) == (0, ["b"])
    assert "1 tests, 0 failed, 0 skipped (earlier run) b passed" in printed
    assert run(project)[:2] == (0, [])
    assert run(project, "--again")[:2] == (0, ["a", "b"])
    (project / "new.txt").write_text("not committed")
    assert run(project)[:2] == (0, ["a", "b"])
    (project / "new.txt").chmod(0o755)
    assert run(project)[:2] == (0, ["a", "b"])


@pytest.mark.parametrize("options", ["--collect-only", "-k nothing"])
def test_an_area_fails_if_none_of_its_tests_has_run(project, options):
    status, areas, printed = run(project, options=options)
    assert (status, areas) == (1, [])
    assert "The area a fails, because none of its tests has run." in printed
    assert printed.endswith(f"min, with PYTEST_ADDOPTS='{options}'")


def test_another_consul_at_the_same_path_is_tested_again(project, monkeypatch):
    monkeypatch.setenv("CONSUL_BINARY", str(binary := project / ".state/consul"))
    for content, expected in (("one", ["a", "b"]), ("one", []), ("two", ["a", "b"])):
        binary.write_text(content)
        assert run(project)[:2] == (0, expected)


def test_outside_a_checkout_every_area_runs(project):
    shutil.rmtree(project / ".git")
    assert [run(project)[:2] for _ in range(2)] == [(0, ["a", "b"])] * 2


def test_in_a_folder_that_git_ignores_no_result_is_saved(project):
    (project / ".gitignore").write_text("*")
    assert "The result of a is not saved" in run(project)[2]


def test_after_ctrl_c_the_summary_names_what_has_not_run_and_the_next_run_goes_on(project):
    (project / ".state/b-waits").touch()
    runner = started(project, "--jobs=1")
    wait_for("the second area", lambda: "b" in ran(project))
    os.killpg(runner.pid, signal.SIGINT)
    assert "b not run Stopped: 1 of 2 areas passed" in " ".join(runner.communicate(timeout=60)[0].split())
    assert runner.returncode == 130
    (project / ".state/b-waits").unlink()
    assert run(project)[:2] == (0, ["b"])


@pytest.mark.parametrize("jobs", ["0", "two", "-1"])
def test_jobs_must_be_a_number_of_areas(project, jobs):
    assert run(project, f"--jobs={jobs}") == (1, [], f"JOBS = {jobs} cannot be used; allowed: 1 or more")


@pytest.mark.parametrize(
    ("waiting", "running", "expected"),
    [
        (["journey", "unit", "ways"], [], "ways"),
        (["journey", "unit"], ["ways"], "unit"),
        (["pods"], ["ways", "unit"], None),
        (["journey"], ["ways"], None),
        (["journey"], [], "journey"),
        (["machine"], ["journey"], None),
    ],
)
def test_two_areas_run_at_a_time_and_the_journey_alone(waiting, running, expected):
    assert next_area(waiting, running, jobs=2) == expected
