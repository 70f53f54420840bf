"""Compare previews: of the stack, of an empty program, and of a bare one that registers the same objects."""

import json
import os
import shutil
import subprocess
from pathlib import Path

from rich.console import Console

from tests.support.settings import E2E_DEVELOPMENT
from tests.support.stack import PROJECT_DIR, Stack
from tools.bench.bare_program import bare_program
from tools.bench.figures import Figure, processor_seconds, seconds
from tools.devcluster.local_kubernetes import LocalKubernetes

_PROJECT = """\
name: %s
runtime: {name: python, options: {virtualenv: %s}}
options: {refresh: always}
"""


def measure(folder: Path, cluster: LocalKubernetes, rounds: int, console: Console) -> list[Figure]:
    """Alternate between the previews, so that changes of the machine's speed affect all of them."""
    alone, connected = Stack(folder / "alone"), Stack(folder / "connected", kubeconfig=cluster.kubeconfig)
    for stack in (alone, connected):
        stack.configure(E2E_DEVELOPMENT)
    empty = stack_of("empty", "import pulumi\n", folder)

    without = Figure("preview of a new stack, no cluster", "an empty program")
    within = Figure("preview of a new stack, on a cluster", "an empty program")
    judged = Figure("preview of a new stack with the policy pack, no cluster", "without the policy pack")
    made = Figure("make preview STACK=prod", aim="≤ 10 s")
    for number in range(rounds):
        console.print(f"preview {number + 1} of {rounds}")
        without.samples.append(seconds(alone.preview))
        within.samples.append(seconds(connected.preview))
        judged.samples.append(seconds(lambda: alone.preview("--policy-pack", str(PROJECT_DIR / "policy"))))
        judged.other.append(without.samples[-1])
        made.samples.append(seconds(make_preview))
        nothing = seconds(empty.preview)
        without.other.append(nothing)
        within.other.append(nothing)
    work = compare_work(alone, folder, rounds)
    shutil.rmtree(folder)
    return [without, within, work, judged, made]


def compare_work(stack: Stack, folder: Path, rounds: int) -> Figure:
    """Compare the processor time of a stack's preview with that of a program that only registers the same objects."""
    work = Figure("preview of a new stack, processor time, no cluster", "a bare program with the same objects", "≤ 1.2")
    steps = json.loads(stack.pulumi("preview", "--json").stdout)["steps"]
    bare = stack_of("bare", bare_program(step["newState"] for step in steps), folder)
    for _ in range(rounds):
        work.samples.append(processor_seconds(stack.preview))
        work.other.append(processor_seconds(bare.preview))
    return work


def stack_of(name: str, program: str, folder: Path) -> Stack:
    """Return a stack of a new project with this program, whose preview has the options of this project's."""
    project = folder / name
    project.mkdir()
    (project / "Pulumi.yaml").write_text(_PROJECT % (name, PROJECT_DIR / ".venv"))
    (project / "__main__.py").write_text(program)
    return Stack(folder / f"{name}-stack", project=project)


def make_preview() -> None:
    """Run what CI runs, on a machine without a Pulumi backend."""
    environment = {key: value for key, value in os.environ.items() if not key.startswith("PULUMI_")}
    subprocess.run(
        ["make", "preview", "STACK=prod"], cwd=PROJECT_DIR, env=environment, check=True, stdout=subprocess.DEVNULL
    )
