"""Run a command whose children have process groups of their own, as Pulumi's plugins do."""

import os
import signal
import subprocess
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from subprocess import PIPE


def run(
    command: Sequence[str], *, cwd: Path, env: Mapping[str, str], stdin: str | None, timeout: float
) -> subprocess.CompletedProcess[str]:
    """Like `subprocess.run`, but Ctrl-C and the time limit also kill the command's children."""
    source = None if stdin is None else PIPE
    with subprocess.Popen(command, cwd=cwd, env=env, stdin=source, stdout=PIPE, stderr=PIPE, text=True) as process:
        try:
            stdout, stderr = process.communicate(stdin, timeout)
        except BaseException:
            for child in _children(process.pid):
                with suppress(ProcessLookupError):
                    os.killpg(child, signal.SIGKILL)
            process.kill()
            raise
    return subprocess.CompletedProcess(command, process.returncode, stdout, stderr)


def _children(parent: int) -> list[int]:
    found: list[int] = []
    for status in Path("/proc").glob("[0-9]*/status"):
        with suppress(OSError):
            if f"\nPPid:\t{parent}\n" in status.read_text():
                found.append(int(status.parent.name))
    return found
