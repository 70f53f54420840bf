"""The GitHub workflows: actionlint accepts them, and they run what make runs locally."""

import json
import os
import re
import subprocess
import tomllib
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml

from tools import toolchain
from tools.toolchain.parts import PULUMI_PACKAGE_VERSION, PULUMI_VERSION

PROJECT = Path(__file__).parents[3]
WORKFLOWS = sorted((PROJECT / ".github" / "workflows").glob("*.yml"))
ACTION = PROJECT / ".github" / "actions" / "make" / "action.yml"
# `make up CLUSTER=kind` writes a settings file that is not committed.
STACKS = sorted({path.name.split(".")[1] for path in PROJECT.glob("Pulumi.*.yaml")} - {"kind"})


def jobs(workflow: Path) -> dict[str, dict[str, Any]]:
    return yaml.safe_load(workflow.read_text())["jobs"]


def has_secrets(job: dict[str, Any]) -> bool:
    return bool(re.search(r"\bsecrets[.\[]", str(job)))


def steps() -> Iterator[dict[str, Any]]:
    for workflow in WORKFLOWS:
        for job in jobs(workflow).values():
            yield from job.get("steps", [])
    yield from yaml.safe_load(ACTION.read_text())["runs"]["steps"]


def pulumi_steps() -> Iterator[dict[str, Any]]:
    return (step["with"] for step in steps() if step.get("uses", "").startswith("pulumi/actions@"))


def test_actionlint_accepts_the_workflows() -> None:
    command = [toolchain.binary("actionlint"), "-no-color", "-shellcheck=", "-pyflakes=", *WORKFLOWS]
    result = subprocess.run(command, cwd=PROJECT, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stdout + result.stderr


def test_a_release_waits_for_every_scenario(tmp_path: Path) -> None:
    release = jobs(PROJECT / ".github" / "workflows" / "release.yml")
    tests = jobs(PROJECT / release[release["release"]["needs"]]["uses"])
    (listing,) = (step["run"] for step in tests["test"]["steps"] if step.get("id") == "list")
    output = tmp_path / "output"
    subprocess.run(["bash", "-c", listing], cwd=PROJECT, env=os.environ | {"GITHUB_OUTPUT": output}, check=True)
    assert tests["test"]["steps"][-1]["with"] == {"arguments": "test e2e AREA=gate"}
    listed = json.loads(output.read_text().removeprefix("scenarios="))
    files = (file for level in ("full", "release") for file in PROJECT.glob(f"tests/{level}/**/test_*.py"))
    assert {*listed} == {file.parent.name for file in files}
    assert tests["scenario"]["steps"][-1]["with"] == {"arguments": "e2e AREA=${{ matrix.scenario }}"}


def test_every_pulumi_command_uses_the_policy_pack_of_make_preview() -> None:
    commands = [options for options in pulumi_steps() if "command" in options]
    assert [options["command"] for options in commands] == ["up"]
    for options in commands:
        assert (PROJECT / options["policyPacks"] / "PulumiPolicy.yaml").exists()


def test_pulumi_has_the_versions_of_the_program_and_the_toolchain() -> None:
    assert {str(options["pulumi-version"]) for options in pulumi_steps()} == {PULUMI_VERSION}
    assert f"pulumi=={PULUMI_PACKAGE_VERSION}" in (PROJECT / "requirements.in").read_text().splitlines()


def test_python_has_the_oldest_supported_version() -> None:
    project = tomllib.loads((PROJECT / "pyproject.toml").read_text())["project"]
    versions = {step["with"]["python-version"] for step in steps() if "setup-python" in step.get("uses", "")}
    assert {f">={version}" for version in versions} == {project["requires-python"]}


def test_make_targets_exist() -> None:
    targets = set(re.findall(r"^([a-z0-9]+):", (PROJECT / "Makefile").read_text(), re.MULTILINE))
    made = {step["run"].split()[1] for step in steps() if step.get("run", "").startswith("make ")}
    made |= {step["with"]["arguments"].split()[0] for step in steps() if step.get("uses", "").endswith("/make")}
    assert "test" in made
    assert made <= targets


@pytest.mark.parametrize("workflow", WORKFLOWS, ids=lambda path: path.stem)
def test_each_job_runs_all_stacks_and_dev_only_without_secrets(workflow: Path) -> None:
    runs = {name: job for name, job in jobs(workflow).items() if "strategy" in job and name not in ("scenario", "kind")}
    assert runs or workflow.stem in ("release", "tests")
    for name, job in runs.items():
        expected = [stack for stack in STACKS if stack != "dev"] if has_secrets(job) else STACKS
        assert sorted(job["strategy"]["matrix"]["stack"]) == expected, f"{workflow.stem} {name}"


def test_each_stack_has_its_own_passphrase() -> None:
    expected = "${{ secrets[format('PULUMI_CONFIG_PASSPHRASE_{0}', matrix.stack)] }}"
    environments = [step["env"] for step in steps() if "PULUMI_CONFIG_PASSPHRASE" in str(step)]
    assert [environment["PULUMI_CONFIG_PASSPHRASE"] for environment in environments] == [expected] * 4


def test_an_update_is_never_cancelled_by_another_run() -> None:
    for workflow in WORKFLOWS:
        for job in jobs(workflow).values():
            if any(step.get("with", {}).get("command") == "up" for step in job.get("steps", [])):
                assert job["concurrency"] == {"group": "up-${{ matrix.stack }}", "cancel-in-progress": False}
                assert job["strategy"]["max-parallel"] == 1
                assert "timeout-minutes" not in job


def test_a_renewal_can_be_started_by_hand_and_the_alarm_stays_enabled() -> None:
    files = {workflow.stem: workflow for workflow in WORKFLOWS}
    for stem in ("certificates", "up"):
        assert "\n  workflow_dispatch:\n" in files[stem].read_text()
    # The job must name its own file.
    (step,) = jobs(files["certificates"])["stay-enabled"]["steps"]
    assert f"/actions/workflows/{files['certificates'].name}/enable" in step["run"]


def test_permissions_are_minimal() -> None:
    for workflow in WORKFLOWS:
        content = yaml.safe_load(workflow.read_text())
        assert content["permissions"] == {"contents": "read"}
        for name, job in content["jobs"].items():
            expected = None
            if any("gh pr comment" in step.get("run", "") for step in job.get("steps", [])):
                expected = {"contents": "read", "pull-requests": "write"}
            elif name == "stay-enabled":
                # It runs no code of the repository.
                expected = {"actions": "write"}
                assert len(job["steps"]) == 1
            elif name == "release":
                expected = {"contents": "write"}
            assert job.get("permissions") == expected, f"{workflow.stem} {name}"


def test_actions_are_pinned_by_commit() -> None:
    """A tag can be moved to another commit. The comment tells readers and Dependabot the version."""
    used: dict[str, set[str]] = {}
    for file in (*WORKFLOWS, ACTION, *(PROJECT / "docs").rglob("*.md")):
        for line in re.findall(r"^ *(?:- )?uses: (?!\./)(.*)", file.read_text(), re.MULTILINE):
            assert re.fullmatch(r"[\w-]+/[\w/-]+@[0-9a-f]{40} # v\d+\.\d+\.\d+", line), f"{file.name}: {line}"
            used.setdefault(line.partition("@")[0], set()).add(line)
    assert all(len(lines) == 1 for lines in used.values())


def test_the_checkout_keeps_no_credentials() -> None:
    for step in steps():
        if step.get("uses", "").startswith("actions/checkout@"):
            # The release pushes with the credentials of the checkout.
            options = {key: value for key, value in step["with"].items() if key != "fetch-depth"}
            assert options in ({"persist-credentials": False}, {"ssh-key": "${{ secrets.RELEASE_KEY }}"})


def test_pull_requests_of_forks_get_no_secrets() -> None:
    for workflow in WORKFLOWS:
        text = workflow.read_text()
        assert "pull_request_target" not in text
        if "pull_request:" in text:
            for job in jobs(workflow).values():
                if has_secrets(job):
                    own, person = job["if"].split(" && ")
                    assert own == "github.event.pull_request.head.repo.full_name == github.repository"
                    assert person == "github.actor != 'dependabot[bot]'"


def test_secrets_belong_to_an_environment_of_the_stack() -> None:
    """Only `-preview` is open to other branches than main. It has reviewers, so a scheduled job cannot use it."""
    suffixes = {("up", "up"): "", ("preview", "preview"): "-preview"}
    for workflow in WORKFLOWS:
        for name, job in jobs(workflow).items():
            if name == "release":
                assert job["environment"] == "release"
            elif has_secrets(job):
                suffix = suffixes.get((workflow.stem, name), "-plan")
                assert job["environment"] == "${{ matrix.stack }}" + suffix


def test_the_comment_is_the_markdown_of_make_preview() -> None:
    *_, preview, comment = jobs(PROJECT / ".github" / "workflows" / "preview.yml")["preview"]["steps"]
    assert preview["run"].partition(" COMMENT=")[2] == comment["run"].partition(" --body-file ")[2] == "preview.md"


def test_dependabot_finds_every_requirements_file() -> None:
    """It looks in each directory and in the folders there: req_txt_and_in_files in uv/file_fetcher.rb."""
    updates = yaml.safe_load((PROJECT / ".github" / "dependabot.yml").read_text())["updates"]
    (directories,) = (update["directories"] for update in updates if update["package-ecosystem"] == "uv")
    files = subprocess.run(
        ["git", "ls-files", "*requirements.*"], cwd=PROJECT, capture_output=True, text=True, check=True
    )
    folders = {f"/{file}".rpartition("/")[0] or "/" for file in files.stdout.split()}
    assert folders
    assert {folder for folder in folders if not {folder, folder.rpartition("/")[0] or "/"} & {*directories}} == set()


def test_only_main_is_updated_and_released() -> None:
    files = {workflow.stem: jobs(workflow) for workflow in WORKFLOWS}
    for job in (files["up"]["preview"], files["release"]["release"]):
        assert job["if"] == "github.ref == 'refs/heads/main'"
    assert files["up"]["up"]["needs"] == "preview"


def test_an_update_does_what_the_approved_preview_shows() -> None:
    up = jobs(next(workflow for workflow in WORKFLOWS if workflow.stem == "up"))
    previews = [step for job in up.values() for step in job["steps"] if "make preview" in step.get("run", "")]
    before, again = previews
    assert before["env"] == again["env"]
    assert before["run"].replace("COMMENT=", "APPROVED=approved/") == again["run"]
    saved, loaded = up["preview"]["steps"][-1], up["up"]["steps"][-3]
    assert saved["with"] == {"name": "preview-${{ matrix.stack }}", "path": "preview.md"}
    assert loaded["with"] == {"name": saved["with"]["name"], "path": "approved"}
    assert up["up"]["steps"][-2] == again
    assert up["up"]["steps"][-1]["with"]["command"] == "up"
