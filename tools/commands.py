"""Run other programs: the helpers for all tools."""

import signal
import subprocess
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path

from tools.errors import ToolError


def run(
    command: Sequence[str | Path],
    *,
    error: type[ToolError] = ToolError,
    what: str = "",
    check: bool = True,
    cwd: Path | None = None,
    env: Mapping[str, str] | None = None,
    limit_seconds: float | None = None,
    stdin: str | None = None,
) -> subprocess.CompletedProcess[str]:
    """Run a command, and return its exit status and what it prints.

    Raises `error` if the program is missing, takes longer than the limit, or, with `check`, fails. The message calls
    the command `what`, by default its words.
    """
    what = what or " ".join(map(str, command))
    try:
        result = subprocess.run(
            command, input=stdin, capture_output=True, text=True, check=False, cwd=cwd, env=env, timeout=limit_seconds
        )
    except subprocess.TimeoutExpired:
        raise error(f"{what} did not end within {limit_seconds:.0f} s") from None
    except FileNotFoundError as missing:
        raise error(_not_found(missing)) from None
    if check and result.returncode:
        raise error(f"{what} failed: {result.stderr.strip() or result.stdout.strip()}")
    return result


def run_in_foreground(
    command: Sequence[str | Path], *, env: Mapping[str, str] | None = None, capture: bool = False
) -> str:
    """Run a command that prints to the terminal; with `capture`, return its standard output instead.

    Raises CalledProcessError if it fails. The terminal sends Ctrl-C to the command too, and KeyboardInterrupt is raised
    only after the command has ended: Pulumi needs that time to save its state and release its lock.
    """
    sys.stdout.flush()
    interrupts: list[int] = []
    previous = signal.getsignal(signal.SIGINT)
    if previous != signal.SIG_IGN:  # a script's background job must keep ignoring Ctrl-C
        signal.signal(signal.SIGINT, lambda number, _: interrupts.append(number))
    try:
        result = subprocess.run(command, capture_output=capture, text=True, check=False, env=env)
    except FileNotFoundError as missing:
        raise ToolError(_not_found(missing)) from None
    finally:
        signal.signal(signal.SIGINT, previous)
    if interrupts:
        raise KeyboardInterrupt
    sys.stderr.write(result.stderr or "")
    result.check_returncode()
    return result.stdout or ""


def _not_found(missing: FileNotFoundError) -> str:
    return f'There is no {missing.filename}: eval "$(make -s env)" sets the PATH'
