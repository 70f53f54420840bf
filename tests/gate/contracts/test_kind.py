"""`make up CLUSTER=kind` with the real kind, as far as it gets without Docker."""

import json
import subprocess
import sys
from pathlib import Path

import pytest
import yaml

from consul_cluster.all_settings import Settings
from tests.support.stack import PROJECT_DIR
from tools import toolchain
from tools.make.variables import kind_commands

EXAMPLE = PROJECT_DIR / "examples" / "kind"


def without_docker(*command: str) -> subprocess.CompletedProcess[str]:
    environment = {"PATH": str(toolchain.binary("kind").parent), "KIND_EXPERIMENTAL_PROVIDER": "docker"}
    return subprocess.run(command, cwd=PROJECT_DIR, env=environment, capture_output=True, text=True, check=False)


@pytest.mark.parametrize("verb", ["get", "create", "export", "delete"])
def test_kind_accepts_the_commands_of_the_makefile(verb: str, tmp_path: Path) -> None:
    """kind reads its arguments and its configuration before it calls Docker."""
    command = kind_commands("consul-cluster", tmp_path / "kind.kubeconfig")[verb]
    assert 'exec: "docker": executable file not found' in without_docker(*command).stderr


def test_doctor_says_that_docker_is_missing() -> None:
    result = without_docker(sys.executable, "-m", "tools.doctor", "--kind")
    assert result.returncode == 1
    assert "✗ kind: kind cannot reach Docker: install and start it" in result.stderr


def test_the_settings_are_valid_and_have_no_salt_as_those_of_the_stack_dev() -> None:
    # The user's own `pulumi up` adds a salt to the file in the working tree.
    committed = subprocess.check_output(["git", "show", "HEAD:Pulumi.dev.yaml"], cwd=PROJECT_DIR)
    example, dev = map(yaml.safe_load, ((EXAMPLE / "Pulumi.dev.yaml").read_text(), committed))
    assert [*example] == [*dev] == ["config"]
    settings = {key.removeprefix("consul-cluster:"): value for key, value in example["config"].items()}
    assert Settings.model_validate_json(json.dumps(settings)).storage_class
