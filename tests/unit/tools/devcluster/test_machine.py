"""A machine finds the processes of its parts, and works before the kernel has loaded a module."""

import subprocess
from pathlib import Path

import pytest

from tools.devcluster import network
from tools.devcluster.cgroups import Cgroup
from tools.devcluster.machine import Machine, Part


@pytest.fixture
def machine(tmp_path: Path) -> Machine:
    return Machine("gateway", Cgroup("none"), tmp_path, tmp_path, {})


@pytest.mark.parametrize("kind", ["link", "script"])
def test_a_part_is_found_whose_executable_has_another_name(
    machine: Machine, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, kind: str
) -> None:
    program, script = tmp_path / "socat", "echo started; read line"
    if kind == "link":
        program.symlink_to("/bin/sh")
    else:
        program.write_text(f"#!/bin/sh\n{script}\n")
        program.chmod(0o755)
    part = Part("listener", [str(program), "-c", script])
    with subprocess.Popen(part.command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True) as child:
        assert child.stdout
        child.stdout.readline()

        def processes(_: Cgroup) -> list[int]:
            return [child.pid]

        monkeypatch.setattr(Cgroup, "processes", processes)
        assert machine.process(part) == child.pid
        assert machine.process(Part("listener", ["/bin/other"])) is None


def test_no_queue_is_served_before_its_module_is_loaded(
    machine: Machine, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(Machine, "network", tmp_path)
    assert not network.policy_queue_is_served(machine)
