"""The ways to run an update, and what must hold after one that fails."""

import json
import shutil
import subprocess
import sys
from collections.abc import Generator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from urllib.parse import urlsplit

from tests.support.consul import Consul
from tests.support.stack import PROJECT_DIR, STACK_FRAME, Stack

AUTOMATION = "the Automation API"

# The stack's program. With $ROLLOUT_LIMIT, Pulumi gives up on the agents earlier than after 10 minutes or more.
PROGRAM = f"""
import os, runpy, sys
import pulumi

def hurry(args):
    if args.type_ == "kubernetes:apps/v1:StatefulSet" and (limit := os.environ.get("ROLLOUT_LIMIT")):
        args.opts.custom_timeouts = pulumi.CustomTimeouts(update=limit)
        return pulumi.ResourceTransformationResult(args.props, args.opts)

pulumi.runtime.register_stack_transformation(hurry)
sys.path.insert(0, "{PROJECT_DIR}")
runpy.run_path("{PROJECT_DIR / "__main__.py"}")
"""

_INLINE = """
import runpy, sys
from pulumi import automation

name, project, folder, program, operation = sys.argv[1:]
options = automation.LocalWorkspaceOptions(work_dir=folder)
stack = automation.select_stack(name, project, program=lambda: runpy.run_path(program) and None, opts=options)
try:
    getattr(stack, operation)(on_output=print, color="never")
except automation.CommandError:
    sys.exit(1)
"""


def project_with(folder: Path, program: str = PROGRAM) -> Path:
    """Return a folder with this project's Pulumi.yaml and another program."""
    folder.mkdir(exist_ok=True)
    shutil.copy(PROJECT_DIR / "Pulumi.yaml", folder)
    (folder / ".venv").symlink_to(PROJECT_DIR / ".venv")
    (folder / "__main__.py").write_text(program)
    return folder


def automated(stack: Stack, operation: str) -> subprocess.CompletedProcess[str]:
    """Run the stack's program as an inline program of the Automation API, without kubectl."""
    path = stack.folder / "bin"
    if not path.exists():
        path.mkdir()
        (path / "pulumi").symlink_to(shutil.which("pulumi", path=stack.environment["PATH"]))
    arguments = [stack.name, stack.project_name, stack.folder, stack.project / "__main__.py", operation]
    environment = stack.environment | {"PATH": str(path)}
    command = [sys.executable, "-c", _INLINE, *arguments]
    return subprocess.run(command, env=environment, capture_output=True, text=True, check=False, timeout=600)


def save_plan(stack: Stack) -> list[str]:
    """Save a plan, and return the options that use it. If the preview fails, the previous plan stays."""
    stack.environment["PULUMI_EXPERIMENTAL"] = "true"
    stack.preview(f"--save-plan={stack.folder / 'plan.json'}", check=False)
    del stack.environment["PULUMI_EXPERIMENTAL"]
    return [f"--plan={stack.folder / 'plan.json'}"]


def failed_update(stack: Stack, way: str) -> str:
    """Run an update that must fail, with a flag or as AUTOMATION. Return what it prints, in one line."""
    update = ("up", "--yes", "--skip-preview", way)
    result = automated(stack, "up") if way == AUTOMATION else stack.pulumi(*update, check=False)
    printed = " ".join((result.stdout + result.stderr).split())
    assert result.returncode != 0, printed
    assert not STACK_FRAME.search(printed), printed
    return printed


@contextmanager
def hurried(stack: Stack, seconds: int) -> Generator[None]:
    """Let the updates in the block wait only so long for each StatefulSet."""
    stack.environment["ROLLOUT_LIMIT"] = f"{seconds}s"
    try:
        yield
    finally:
        del stack.environment["ROLLOUT_LIMIT"]


def crashing(after_seconds: int, *, once: bool = False) -> dict:
    """Return Consul's configuration for an agent that ends so long after its start."""
    # After SIGTERM, a server can hang in its shutdown. A client is its container's first process, and ignores SIGKILL.
    stop = f"{'mkdir /tmp/crashed && ' if once else ''}sleep {after_seconds} && kill -9 $PPID && kill $PPID"
    # An agent lists its events without a leader, so the handler runs at once.
    return {"watches": [{"type": "event", "token": "anonymous", "args": ["sh", "-c", stop]}]}


@contextmanager
def nothing_lost(stack: Stack, consul: Consul) -> Generator[None]:
    """Check that the block deletes nothing, and leaves a whole state with true outputs."""
    objects, urns, outputs = _objects(consul), _urns(stack), stack.outputs()
    yield
    assert objects - _objects(consul) == set()
    assert urns - _urns(stack) == set()
    # Pulumi prints no outputs of a state that fails its integrity check.
    assert stack.outputs().keys() == outputs.keys()
    check_outputs(stack, consul)


def check_outputs(stack: Stack, consul: Consul) -> None:
    """Check that all agents, tokens and objects exist that the outputs name."""
    outputs = stack.outputs()
    assert {host.partition(".")[0] for host in outputs["serverHosts"] + outputs["clientHosts"]} <= consul.uids().keys()
    tokens = {name: outputs[name] for name in ("managementToken", "metricsToken")} | outputs["serviceTokens"]
    said = {
        name: replace(consul, token=token).consul("acl", "token", "read", "-self", check=False)
        for name, token in tokens.items()
    }
    assert [name for name, text in said.items() if "AccessorID" not in text] == []
    consul.kubectl("get", f"secret/{outputs['secretName']}", f"configmap/{outputs['configMapName']}")
    assert [each["spec"]["rules"][0]["host"] for each in consul.objects("ingresses")] == [
        urlsplit(outputs["uiUrl"]).hostname
    ]


def _urns(stack: Stack) -> set[str]:
    """Return the URNs in the state, which must have no unfinished operation. This is quicker than an export."""
    latest = json.loads(stack.state.read_text())["checkpoint"]["latest"]
    assert not latest.get("pending_operations")
    return {resource["urn"] for resource in latest["resources"]}


def _objects(consul: Consul) -> set[tuple[str, str]]:
    kinds = "secrets,configmaps,services,persistentvolumeclaims,statefulsets,jobs,networkpolicies,ingresses"
    return {(each["kind"], each["metadata"]["name"]) for each in consul.objects(kinds)}
