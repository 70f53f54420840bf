"""Pulumi projects whose programs violate one policy each, and the certificates' alarm."""

import subprocess
from pathlib import Path

import yaml

from tests.support.stack import PROJECT_DIR, Stack

PACK = PROJECT_DIR / "policy"

PROGRAMS = PROJECT_DIR / "tests" / "support" / "policy_programs"

PREVIEW_TIMEOUT_SECONDS = 120
"""A preview takes seconds. This limit fails a preview that hangs before the limit of the whole suite does."""


def project(folder: Path, program: str) -> Stack:
    """Create a project in `folder` that runs a program of `policy_programs`, and a stack of it."""
    folder.mkdir()
    options = {"virtualenv": str(PROJECT_DIR / ".venv")}
    pulumi_yaml = {
        "name": "violating",
        "runtime": {"name": "python", "options": options},
        "main": str(PROGRAMS / program),
    }
    (folder / "Pulumi.yaml").write_text(yaml.safe_dump(pulumi_yaml))
    stack = Stack(folder / "stack", project=folder)
    stack.environment["PYTHONPATH"] = str(PROJECT_DIR)
    return stack


def alarm(stack: Stack) -> str:
    """Run the step of the workflow Certificates as GitHub does, without a passphrase. Return its error, if it fails."""
    workflow = yaml.safe_load((PROJECT_DIR / ".github" / "workflows" / "certificates.yml").read_text())
    step = workflow["jobs"]["expiry"]["steps"][-1]
    environment = {**stack.environment, "STACK": stack.name, "DAYS": str(step["env"]["DAYS"])}
    del environment["PULUMI_CONFIG_PASSPHRASE"]
    command = ["bash", "-eo", "pipefail", "-c", step["run"]]
    result = subprocess.run(command, cwd=stack.project, env=environment, capture_output=True, text=True, check=False)
    assert (result.returncode != 0) == result.stdout.startswith("::error::"), result.stdout + result.stderr
    return result.stdout
