"""What consul_cluster.engine and the guard's hooks assume of Pulumi, in small programs on the real engine."""

import json
import signal
from pathlib import Path

import pytest

from tests.support.consul import wait_for
from tests.support.stack import PROJECT_DIR, STACK_FRAME, Stack
from tools.toolchain.parts import PROVIDERS

START = f"""
import asyncio, json, sys
import pulumi
from pulumi_random import RandomPassword
sys.path.insert(0, "{PROJECT_DIR / "components"}")
from consul_cluster.engine.failures import fail_with_children
from consul_cluster.engine.order import Steps, known_after
from consul_cluster.engine.stack import *
from consul_cluster.engine.output_values import *
from consul_cluster.engine.provider_config import provider_config, provider_without_upsert
from consul_cluster.engine.source_positions import without_source_positions

def say(*values):
    with open(FILE, "a") as file:
        print(json.dumps(values, default=lambda unknown: "unknown"), file=file)

def hooked(name, function, *moments):
    hook = pulumi.ResourceHook(name, function, pulumi.ResourceHookOptions(on_dry_run=True))
    return pulumi.ResourceOptions(hooks=pulumi.ResourceHookBinding(**dict.fromkeys(moments, [hook])))
"""


@pytest.fixture
def stack(tmp_path: Path) -> Stack:
    project = tmp_path / "project"
    project.mkdir()
    runtime = {"name": "python", "options": {"virtualenv": str(PROJECT_DIR / ".venv")}}
    (project / "Pulumi.yaml").write_text(json.dumps({"name": "contract", "runtime": runtime}))
    stack = Stack(tmp_path / "stack", project=project)
    stack.configure({})
    return stack


def write_program(stack: Stack, program: str) -> Path:
    """Return the file that gets what the program says."""
    said = stack.folder / "said"
    said.write_text("")
    (stack.project / "__main__.py").write_text(f"FILE = '{said}'\n{START}\n{program}")
    return said


def run(stack: Stack, program: str, *command: str, fails: bool = False) -> list[list]:
    """Run a program, by default in an update, and return what it says."""
    said = write_program(stack, program)
    result = stack.pulumi(*command or ("up", "--yes", "--skip-preview"), check=False)
    assert (result.returncode != 0) is fails, result.stdout + result.stderr
    return [json.loads(line) for line in said.read_text().splitlines()]


def test_a_program_reads_its_whole_configuration_and_its_own_state(stack: Stack) -> None:
    stack.configure({"plain": {"a": 1}})
    stack.pulumi("config", "set", "--secret", "hidden", "b")
    program = """
config, secrets = stack_config()
own = {key: value for key, value in config.items() if key.startswith("contract:")}
say(own, secrets, [outputs["input"] for urn, outputs in read_state().items() if "Stash" in urn])
pulumi.Stash("a", input={"number": 1})
"""
    config = [{"contract:plain": '{"a":1}', "contract:hidden": "b"}, ["contract:hidden"]]
    assert run(stack, program) == [[*config, []]]
    assert run(stack, program, "preview") == [[*config, [{"number": 1.0}]]]


def test_a_hook_sees_old_new_and_unknown_inputs_and_stops_what_depends_on_it(stack: Stack) -> None:
    run(stack, 'pulumi.Stash("a", input={"value": pulumi.Output.secret("old")})')
    program = """
password = RandomPassword("new", length=8)
async def refuse(args):
    old, new = await hook_value(args.old_inputs, "input"), await hook_value(args.new_inputs, "input")
    say(old, new if pulumi.runtime.is_dry_run() else [*new], await value_of(password.length))
    raise Exception("refused")
guard = pulumi.Stash("a", input={"value": password.result}, opts=hooked("guard", refuse, "before_update"))
pulumi.Stash("later", input=1, opts=pulumi.ResourceOptions(depends_on=[guard]))
"""
    assert run(stack, program, "preview", fails=True) == [[{"value": "old"}, {"value": "unknown"}, 8]]
    assert run(stack, program, fails=True) == [[{"value": "old"}, ["value"], 8]]
    assert "::later" not in stack.state.read_text()


def test_known_after_orders_steps_without_a_dependency_in_the_state(stack: Stack) -> None:
    program = """
async def note(args):
    await asyncio.sleep(args.name == "first")
    say(args.name)
first = pulumi.Stash("first", input=1, opts=hooked("first", note, "before_create"))
later = known_after([first], pulumi.Output.from_input(2))
pulumi.Stash("second", input=later, opts=hooked("second", note, "before_create"))
"""
    assert run(stack, program) == [["first"], ["second"]]
    resources = json.loads(stack.state.read_text())["checkpoint"]["latest"]["resources"]
    assert [each for each in resources if each.get("dependencies")] == []


def test_a_failed_child_stops_what_waits_for_it_and_all_deletions_but_no_other_resource(stack: Stack) -> None:
    run(stack, 'pulumi.Stash("removed", input=1)')
    program = """
async def refuse(args):
    raise Exception("refused")
async def slowly(args):
    await asyncio.sleep(2)
component = pulumi.ComponentResource("a:b:C", "c")
child = pulumi.ResourceOptions(parent=component)
first = pulumi.Stash("first", input=1, opts=hooked("first", refuse, "before_create").merge(child))
pulumi.Stash("second", input=known_after([first], pulumi.Output.from_input(2)), opts=child)
fail_with_children(component, "the message")
slow = pulumi.Stash("slow", input=1, opts=hooked("slow", slowly, "before_create"))
pulumi.Stash("other", input=slow.output)
"""

    def stashes() -> set[str]:
        return {urn.rpartition("::")[2] for urn in stack.urns() if "Stash" in urn}

    run(stack, program, "up", "--yes", "--skip-preview", "--continue-on-error", fails=True)
    assert stashes() == {"removed", "slow", "other"}
    # A child that is no target has not failed.
    run(stack, program, "up", "--yes", "--skip-preview", "--target=**::removed")
    assert stashes() == {"slow", "other"}


@pytest.mark.parametrize(("parallel", "depends"), [(1, True), (2, False)])
def test_a_step_beside_others_depends_on_them_if_pulumi_takes_one_at_a_time(stack, parallel, depends) -> None:
    program = """
component = pulumi.ComponentResource("a:b:C", "c")
say(bool(Steps(component).beside(component).depends_on))
"""
    assert run(stack, program, "preview", f"--parallel={parallel}") == [[depends]]


def test_a_program_reads_the_cluster_of_each_kind_of_provider(stack: Stack) -> None:
    stack.pulumi("config", "set", "kubernetes:context", "default")
    program = """
from pulumi_kubernetes import Provider
own = Provider("own", context="own", kubeconfig=pulumi.Output.secret("/nonexistent/own"))
later = Provider("later", kubeconfig=RandomPassword("new", length=8).result.apply(lambda _: "/nonexistent/later"))
parent = pulumi.ComponentResource("a:b:C", "c", opts=pulumi.ResourceOptions(providers=[own]))
of_plugin = pulumi.resource.DependencyProviderResource(f"{result_of(value_of(own.urn))}::id")
for opts in ({}, {"provider": own}, {"parent": parent}, {"providers": {"kubernetes": of_plugin}}, {"provider": later}):
    say(result_of(provider_config(pulumi.ResourceOptions(**opts))))
"""
    known = [[{"context": "default"}], *3 * [[{"context": "own", "kubeconfig": "/nonexistent/own"}]]]
    assert run(stack, program, "preview") == [*known, [None]]
    assert run(stack, program) == [*known, [{"kubeconfig": "/nonexistent/later"}]]


def test_a_provider_that_takes_over_no_object_is_recognized(stack: Stack) -> None:
    """No newer provider can be built, so the tested one counts as too new here."""
    program = """
import consul_cluster.engine.provider_config as module
from pulumi_kubernetes import Provider
options = pulumi.ResourceOptions(provider=Provider("own", kubeconfig="/nonexistent/own"))
say(result_of(provider_without_upsert(options)))
module._NEEDS_UPSERT = (4, 27)
say(*(result_of(provider_without_upsert(opts)) for opts in (pulumi.ResourceOptions(), options)))
"""
    version = PROVIDERS["kubernetes"]
    assert run(stack, program, "preview") == [[""], [version, version]]
    stack.pulumi("config", "set", "kubernetes:upsertExistingObjects", "true")
    assert run(stack, program, "preview") == [[""], ["", version]]


def test_an_engine_that_is_too_old_gets_one_line(stack: Stack) -> None:
    write_program(stack, "from consul_cluster.engine import stack\nstack.OLDEST_ENGINE = '99.0.0'\nrequire_engine()")
    printed = stack.preview(check=False)
    assert "Pulumi 99.0.0 or later is needed" in printed
    assert not STACK_FRAME.search(printed), printed


def test_an_error_and_an_interruption_end_without_stack_frames(stack: Stack) -> None:
    program = """
async def refuse(args):
    if not pulumi.runtime.is_dry_run():
        say("waiting")
        await asyncio.sleep(2)
    raise Exception("the reason")
with without_source_positions():
    guard = pulumi.Stash("a", input=1, opts=hooked("guard", refuse, "before_create"))
    pulumi.Stash("later", input=guard.output)
"""
    said = write_program(stack, program)
    refusal = stack.preview(check=False)
    with stack.updating() as update:
        wait_for("the hook", said.read_text)
        update.send_signal(signal.SIGINT)
        update.wait(60)
    for message, printed in (("the reason", refusal), ("^C received", stack.update_log.read_text())):
        assert message in printed
        assert not STACK_FRAME.search(printed), printed
