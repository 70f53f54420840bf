"""Previews by the real engine and providers, without a cluster."""

import re
import subprocess
from pathlib import Path
from typing import Any

import pytest

from tests.support.consul import wait_for
from tests.support.manifests import settings_of
from tests.support.settings import DEVELOPMENT
from tests.support.stack import PROJECT_DIR, WITHOUT_CLUSTER, Stack
from tools import toolchain


@pytest.mark.parametrize("name", ["dev", "prod"])
def test_the_stacks_of_this_repository_preview_with_no_warning(stack: Stack, name: str) -> None:
    stack.configure(settings_of(name))
    printed = stack.preview()
    assert "warning: " not in printed
    assert "error" not in printed
    if not toolchain.users_pulumi():
        assert not list(Path(stack.environment["PULUMI_HOME"]).rglob("*.log")), "the toolchain's Pulumi keeps no log"


@pytest.mark.parametrize(
    "bad",
    [
        {"serverReplicas": "three", "replicas": "3", "serverResources": {"limits": {"cpu": "1x"}}},
        # Only a running cluster may keep these.
        {"domain": "example.com", "storagePath": "/etc"},
    ],
    ids=["single settings", "new cluster"],
)
def test_each_invalid_setting_is_one_line_and_registers_nothing(stack: Stack, bad: dict[str, Any]) -> None:
    stack.configure(DEVELOPMENT | bad)
    before = stack.state.read_text()
    result = stack.pulumi("preview", check=False)
    printed = result.stdout + result.stderr
    assert result.returncode != 0
    lines = [line for line in printed.partition("Diagnostics:")[2].splitlines() if "consul-cluster:" in line]
    for key in bad:
        # The key, or the part of its value that is wrong.
        named = re.compile(rf"consul-cluster:{key}\S* .*cannot be used")
        assert sum(bool(named.search(line)) for line in lines) == 1, f"{key} is not in {lines}"
    assert len(lines) == len(bad)
    assert lines[0].strip().startswith("error: ")
    assert "Traceback" not in printed
    assert "StatefulSet" not in printed
    assert stack.state.read_text() == before


def test_names_too_long_for_a_common_name_have_certificates(stack: Stack) -> None:
    stack.configure(DEVELOPMENT | {"namespace": "n" * 63, "datacenter": "d" * 63})
    stack.up(*WITHOUT_CLUSTER)
    subjects = [resource["inputs"]["subject"] for resource in stack.deployment() if "CertRequest" in resource["type"]]
    assert sorted(subject.get("commonName", "") for subject in subjects) == ["", "", "consul.localhost"]


def test_a_killed_engine_leaves_no_process_behind(stack: Stack) -> None:
    if toolchain.users_pulumi():
        pytest.skip("tests only the toolchain's own language host")
    with subprocess.Popen(
        ["pulumi", "preview", "--stack", stack.name, "--config-file", stack.settings_file, "--non-interactive"],
        cwd=PROJECT_DIR,
        env=stack.environment,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
    ) as engine:
        host = wait_for("language host", lambda: next(iter(hosts(engine.pid)), None), 30)
        engine.kill()
    wait_for("end of the language host", lambda: not Path(f"/proc/{host}").exists(), 30)


def hosts(engine: int) -> list[str]:
    """Return the PIDs of an engine's language host."""
    # Linux lists a child process under the thread that started it.
    pids = [pid for thread in Path(f"/proc/{engine}/task").glob("*/children") for pid in thread.read_text().split()]
    return [pid for pid in pids if "language_host.py" in command_line(pid)]


def command_line(pid: str) -> str:
    """Return the command line of a process; empty if it has ended."""
    try:
        return Path(f"/proc/{pid}/cmdline").read_text()
    except FileNotFoundError:
        return ""
