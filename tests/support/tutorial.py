"""The steps of the tutorials: their commands, and the lines that these must print."""

import os
import re
import signal
import subprocess
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from tests.support.stack import PROJECT_DIR

PAGES = [PROJECT_DIR / "docs/tutorials" / name for name in ("cluster.md", "mesh.md")]

_BLOCKS = re.compile(r"^```sh\n(.*?)^```\n\n```text\n(.*?)^```", re.DOTALL | re.MULTILINE)


@dataclass(frozen=True)
class Step:
    """A section of a page."""

    heading: str
    commands: str
    expected: Sequence[str]

    def missing(self, printed: str) -> list[str]:
        """Return the first expected line that is not printed in its order, and all lines after it.

        `…` matches any text, and a space any run of white space.
        """
        lines = (" ".join(line.split()) for line in printed.splitlines())
        for index, expected in enumerate(self.expected):
            pattern = ".*".join(map(re.escape, expected.split("…")))
            if not any(re.fullmatch(pattern, line) for line in lines):
                return [*self.expected[index:]]
        return []


def steps(page: Path) -> list[Step]:
    """Return a page's sections. Each must have one block of commands, and one of output right after it."""
    found: list[Step] = []
    for section in page.read_text().split("\n## ")[1:]:
        ((commands, expected),) = _BLOCKS.findall(section)
        found.append(Step(section.partition("\n")[0], commands, expected.splitlines()))
    return found


def follow(steps: Sequence[Step], folder: Path, environment: Mapping[str, str], logs: Path) -> None:
    """Run the steps in one shell. Fail for the first one that has a failed command or lacks an expected line."""
    files = [logs / f"step-{number}.log" for number in range(1, len(steps) + 1)]
    # Files instead of a pipe, which a process that outlives the shell would keep open.
    script = "".join(f'exec >"${{{index + 1}}}" 2>&1\n{step.commands}' for index, step in enumerate(steps))
    command = ["bash", "-e", "-c", script, "tutorial", *files]
    with subprocess.Popen(
        command, cwd=folder, env=environment, stdin=subprocess.DEVNULL, start_new_session=True
    ) as shell:
        try:
            shell.wait()
        finally:
            # After a time-out or Ctrl-C, a command is still running.
            with suppress(ProcessLookupError):
                os.killpg(shell.pid, signal.SIGKILL)
    started = [(step, file.read_text()) for step, file in zip(steps, files, strict=True) if file.exists()]
    for step, printed in started:
        failed = shell.returncode and step is started[-1][0]
        assert not failed, f"{step.heading}: a command failed with {shell.returncode}\n{printed}"
        assert not step.missing(printed), f"{step.heading}: not printed: {step.missing(printed)}\n{printed}"
    assert len(started) == len(steps), "the shell ended early"
