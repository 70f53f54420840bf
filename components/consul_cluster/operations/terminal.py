"""Run other programs, and print errors in the same way for all commands of `consul-cluster`."""

import re
import subprocess
import sys
from collections.abc import Generator, Sequence
from contextlib import contextmanager, suppress
from typing import IO

import typer

# A snapshot of some GB on a slow disk takes minutes; everything else takes seconds.
TIMEOUT_SECONDS = 1800

# The last line of kubectl if it does not reach Kubernetes. The lines before it repeat the reason for each attempt.
_UNREACHABLE = re.compile(r"(The connection to the server|Unable to connect to the server).*\Z")

Input = IO[bytes] | bytes | None
"""The input of a command, or a file with it."""


class OperationError(Exception):
    """An operation failed; the message says why and what to do."""


class TerminalError(OperationError):
    """A command in the terminal failed; its own messages say why."""


@contextmanager
def errors_presented() -> Generator[None]:
    """Print an OperationError on standard error after `error: `, and exit with 1."""
    try:
        yield
    except OperationError as error:
        print(f"error: {error}", file=sys.stderr)
        raise typer.Exit(1) from None


def run(
    command: Sequence[str],
    stdin: Input = None,
    stdout: IO[bytes] | None = None,
    timeout_seconds: int = TIMEOUT_SECONDS,
    *,
    shows_output: bool = True,
) -> str:
    """Run a command and return its output. If `stdout` is given, write the output there and return an empty string.

    Raises OperationError with the command's messages if it fails, is not installed, or does not end in time. They
    include its output if `shows_output` is true.
    """
    text, file = (stdin, None) if isinstance(stdin, bytes) else (None, stdin or subprocess.DEVNULL)
    try:
        result = subprocess.run(
            command,
            input=text,
            stdin=file,
            stdout=stdout or subprocess.PIPE,
            stderr=subprocess.PIPE,
            check=False,
            timeout=timeout_seconds,
        )
    except subprocess.TimeoutExpired:
        raise OperationError(f"{_shown(command)} did not end within {timeout_seconds} s") from None
    except FileNotFoundError:
        raise OperationError(
            f"{command[0]} is not on the PATH: install it, or set the PATH of this shell as "
            "docs/how-to/operations/README.md says"
        ) from None
    printed = (result.stdout or b"").decode()
    if result.returncode != 0:
        messages = (printed if shows_output else "") + result.stderr.decode()
        raise OperationError(_unreachable(messages) or f"{_shown(command)} failed: {messages}".rstrip())
    return printed


def require_terminal() -> None:
    """Raise OperationError if `pulumi up` could not ask its question: it needs a terminal for its input and output."""
    if not (sys.stdin.isatty() and sys.stdout.isatty()):
        raise OperationError(
            "The command asks before each update, but its input or output is not a terminal, so nothing was changed: "
            "run it in a terminal, without a pipe, or with --yes (see --help)"
        )


def run_in_terminal(command: Sequence[str]) -> None:
    """Run a command that shows its progress, and may ask questions, in this terminal.

    Raises TerminalError if it fails.
    """
    with subprocess.Popen(command) as process:
        while process.poll() is None:
            # Ctrl-C reaches the command too, which then ends in its own way.
            with suppress(KeyboardInterrupt):
                process.wait()
    if process.returncode:
        raise TerminalError(f"{_shown(command)} failed. Correct what its messages name, and run it again")


def _unreachable(messages: str) -> str | None:
    """Return why kubectl does not reach Kubernetes, and what to do; None if something else failed. Pure."""
    reason = _UNREACHABLE.search(messages.rstrip())
    return reason and (
        f"kubectl cannot reach Kubernetes: {reason[0]}\n"
        "Check KUBECONFIG, and the context: kubectl config current-context"
    )


def _shown(command: Sequence[str]) -> str:
    """Return a command without the script that it runs in a pod."""
    return " ".join(command).partition(" -- ")[0]
