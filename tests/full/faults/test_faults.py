"""Faults under load: no acknowledged write is lost, writes go on, and instances and locks stay.

`make e2e` causes the main faults once, and `make soak` causes all faults RUNS times.
"""

import re
import time
import warnings
from statistics import median

import pytest

from tests.support.applications import watched
from tests.support.consul import Consul
from tests.support.faults import FAULTS, SETTLE_SECONDS, Fault, Scene, all_clients_waited, check_hand_over
from tests.support.load import Load, allowed_gap
from tests.support.stack import Stack
from tools.devcluster.local_kubernetes import LocalKubernetes

# The gap in seconds if all clients use a silent server at once. A client waits 8 s for an answer, or 10 s for a
# connection. The load's own timeout of 1.5 s can shift either end of the gap.
SHORTEST_STALL, LONGEST_STALL = 7, 12

MAIN_FAULTS = (
    "leader deleted in order",
    "leader killed",
    "leader's node cut off for 25 s",
    "all servers deleted",
    "client deleted by force",
    "leader's disk full",
    "each node drained in turn",
)


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    faults = {fault.name: fault for fault in FAULTS}
    names = [*faults] if metafunc.config.getoption("--soak") else MAIN_FAULTS
    metafunc.parametrize("fault", [pytest.param(faults[name], id=name) for name in names])


def replace_restarted(consul: Consul) -> None:
    """Give each agent whose container has restarted a new pod: Kubernetes delays a second restart by 10 s."""
    for agent, restarts in consul.restarts().items():
        if restarts:
            consul.kubectl("delete", "pod", agent)
            consul.wait_healthy()


@pytest.mark.usefixtures("settings")
def test_no_fault_loses_a_write_or_a_lock(
    request: pytest.FixtureRequest,
    fault: Fault,
    cluster: LocalKubernetes,
    stack: Stack,
    consul: Consul,
    apps: Consul,
    capsys: pytest.CaptureFixture[str],
    check_gap,
) -> None:
    runs = request.config.getoption("--soak") or 1
    gaps: list[float] = []
    stalls = 0
    while len(gaps) < runs:
        replace_restarted(consul)
        scene, started = Scene.now(cluster, stack, consul), time.monotonic()
        down = scene.node if fault.hits_node else ""
        with watched(consul, apps, down) as seen, Load(consul, stack.outputs()["caCertificate"]) as load:
            if fault.hand_over_attempts:
                check_hand_over(scene, fault.cause, fault.hand_over_attempts)
            else:
                fault.cause(scene)
            time.sleep(SETTLE_SECONDS)
            consul.wait_healthy(seconds=180)
        gap = load.longest_gap()
        with capsys.disabled():
            print(f"\n{fault.name}: {gap:.2f} s, {len(load.history)} calls, {seen}", end=" ")
        assert [lock for lock in seen.lost if not re.fullmatch(fault.ends, lock)] == []
        assert seen.absence <= fault.absence
        stalled = fault.silences_leader and SHORTEST_STALL <= gap <= LONGEST_STALL and stalls < 3 * runs
        if stalled and all_clients_waited(scene, time.monotonic() - started, down):
            warnings.warn(f"all clients have waited for {scene.leader}, for {gap:.2f} s; trying again", stacklevel=1)
            stalls += 1
        else:
            gaps.append(gap)
    goal = fault.single_goal if runs == 1 and fault.single_goal else fault.goal
    check_gap(median(gaps), allowed_gap(goal, runs))
