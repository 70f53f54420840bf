"""Faults under load: no acknowledged write is lost, writes go on, and instances and locks stay.

`make test` causes the faults that take seconds, once; `make soak` all of them, RUNS times.
"""

import re
import time
from statistics import median

import pytest

from tests.support.applications import watched
from tests.support.consul import Consul
from tests.support.faults import FAULTS, SETTLE_SECONDS, Fault, Scene
from tests.support.load import Call, Load, allowed_gap, judge
from tests.support.stack import PROJECT_DIR, Stack
from tools.devcluster.local_kubernetes import LocalKubernetes


def replace_restarted(consul: Consul) -> None:
    """Give each agent whose container has restarted a new pod: Kubernetes delays a second restart by 10 s."""
    for agent, restarts in consul.restarts().items():
        if restarts:
            consul.kubectl("delete", "pod", agent)
            consul.wait_healthy()


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    """Choose the faults."""
    if "fault" in metafunc.fixturenames:
        soak = metafunc.config.getoption("--soak", default=0)
        chosen = [fault for fault in FAULTS if soak or fault.short]
        metafunc.parametrize("fault", chosen, ids=[fault.name for fault in chosen])


@pytest.mark.usefixtures("settings")
def test_no_fault_loses_a_write_or_a_lock(
    request: pytest.FixtureRequest,
    fault: Fault,
    cluster: LocalKubernetes,
    stack: Stack,
    consul: Consul,
    apps: Consul,
    capsys: pytest.CaptureFixture[str],
) -> None:
    runs = request.config.getoption("--soak", default=0) or 1
    gaps: list[float] = []
    for _ in range(runs):
        replace_restarted(consul)
        scene = Scene.now(cluster, stack, consul)
        down = scene.node if fault.hits_node else ""
        with watched(consul, apps, down) as seen, Load(consul, stack.outputs()["caCertificate"]) as load:
            fault.cause(scene)
            time.sleep(SETTLE_SECONDS)
            consul.wait_healthy(seconds=180)
        gaps.append(load.longest_gap())
        with capsys.disabled():
            print(f"\n{fault.name}: {gaps[-1]:.2f} s, {len(load.history)} calls, {seen}", end=" ")
        assert [lock for lock in seen.lost if not re.fullmatch(fault.ends, lock)] == []
        assert seen.absence <= fault.absence
    goal = fault.single_goal if runs == 1 and fault.single_goal else fault.goal
    assert median(gaps) <= allowed_gap(goal, runs)


def history(value: str) -> list[Call]:
    """Return a history in which the last call reads this value after two acknowledged writes."""
    return [
        Call("put", "load/0", 0, Value="1", Start=0, End=10),
        Call("cas", "load/0", 1, Value="2", Expected="1", OK=True, Start=20, End=30),
        Call("put", "load/0", 2, Value="3", Unknown=True, Start=25),
        Call("get", "load/0", 3, Value=value, Start=40, End=50),
    ]


@pytest.mark.parametrize("value", ["2", "3"], ids=["acknowledged", "unanswered"])
def test_the_checker_accepts_a_write_that_was_kept(value: str) -> None:
    assert judge(history(value)) == "4 calls are linearizable\n"


def test_the_checker_finds_a_write_that_was_lost() -> None:
    with pytest.raises(AssertionError, match="the calls of the key load/0 are not linearizable"):
        judge(history("1"))


def test_the_documentation_lists_every_fault_with_its_aim() -> None:
    faults = (PROJECT_DIR / "docs" / "faults.md").read_text().partition("\n## ")[0]
    _, *lines = (line for line in faults.splitlines() if line.startswith("| "))
    rows = ([cell.strip() for cell in line.strip("|").split("|")] for line in lines)
    assert [(name, aim.partition(" (")[0]) for name, _, aim, *_ in rows] == [
        (fault.name, f"≤ {fault.goal:g} s") for fault in FAULTS
    ]
