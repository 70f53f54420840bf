"""The decisions of tools/make, without make."""

import subprocess
import sys
from dataclasses import replace
from pathlib import Path

import pytest

from tools.errors import ToolError
from tools.make import recipes, variables


def given(cluster: str = "devcluster", stack: str = "dev", **environment: str) -> variables.Variables:
    return variables.Variables(cluster, stack, Path("/state"), Path("/venv"), "consul-cluster", environment)


@pytest.mark.parametrize("stack", ["", "two words", "*", "dev\n"])
def test_a_stack_must_be_a_name(stack: str) -> None:
    variables.check_names(given(stack="acme/consul/prod_1.eu-west"))
    with pytest.raises(ToolError, match="cannot be used; allowed: the name of a stack"):
        variables.check_names(given(stack=stack))


def test_only_the_development_stack_deletes_its_kubernetes() -> None:
    pairs = [(cluster, stack) for cluster in ("devcluster", "kind", "current") for stack in ("dev", "kind", "prod")]
    assert [pair for pair in pairs if given(*pair).disposable] == [("devcluster", "dev"), ("kind", "kind")]


@pytest.mark.parametrize(
    "environment", [{"PULUMI_BACKEND_URL": "file:///state"}, {"PULUMI_CONFIG_PASSPHRASE": "development"}]
)
def test_the_defaults_are_for_the_development_stack_only(environment: dict[str, str]) -> None:
    assert variables.exports(given(stack="prod")) == []
    variables.check_own_backend(given("kind", "kind", **environment))
    with pytest.raises(ToolError, match="are for kind only"):
        variables.check_own_backend(given("kind", "dev", **environment))


def test_the_location_is_recorded_for_dev_in_the_default_backend() -> None:
    assert given().location_file == given(PULUMI_BACKEND_URL="file:///state").location_file == Path("/state/runs-on")
    assert given(PULUMI_BACKEND_URL="s3://ours").location_file is None
    assert given(stack="prod").location_file is None
    assert given(DEVCLUSTER_NAME="").location == "CLUSTER=devcluster DEVCLUSTER_NAME=dev"
    assert given("current", DEVCLUSTER_NAME="mine").location == "CLUSTER=current"


@pytest.mark.parametrize(("value", "same"), [("443", True), ('"443"', True), ("4430", False), ("8443", False)])
def test_the_whole_ingress_port_is_compared(value: str, same: bool) -> None:
    assert variables.has_ingress_port(f"  consul-cluster:ingressPort: {value}\n", "443") == same


def test_the_next_steps_follow_the_outputs() -> None:
    outputs = {"namespace": "consul", "uiUrl": "https://ui", "managementToken": "[secret]"}
    assert variables.next_steps(given(), {"namespace": "consul"}) == []
    assert '    eval "$(make -s env)"' in variables.next_steps(given(), outputs)
    assert '    eval "$(make -s env CLUSTER=current)"' in variables.next_steps(given("current"), outputs)
    assert variables.next_steps(given(stack="prod"), outputs) == [
        "The web UI: https://ui (its CA: pulumi stack output caCertificate --stack prod)"
    ]


@pytest.mark.parametrize("content", ["", "{}", "[]"])
def test_an_unreadable_lock_stays(tmp_path: Path, content: str) -> None:
    lock = tmp_path / ".pulumi/locks/organization/consul-cluster/dev/lock.json"
    lock.parent.mkdir(parents=True)
    lock.write_text(content)
    recipes.remove_stale_locks(replace(given(), state=tmp_path))
    assert lock.exists()


@pytest.mark.parametrize(
    ("source", "status"),
    [("", 0), ("raise SystemExit(3)", 3), ("raise SystemExit(130)", 130), ("raise KeyboardInterrupt", 130)],
)
def test_only_an_interrupted_module_ends_with_the_message(tmp_path: Path, source: str, status: int) -> None:
    (tmp_path / "module.py").write_text(source)
    command = [sys.executable, "-m", "tools.make.interruptible", "module"]
    env = {"PYTHONPATH": str(Path(__file__).parents[3])}
    result = subprocess.run(command, cwd=tmp_path, env=env, capture_output=True, text=True, check=False)
    assert result.returncode == status
    assert result.stderr.startswith("\nInterrupted.") == (status == 130)
