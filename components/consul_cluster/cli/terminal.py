"""Run other programs, and print errors in the same way for all commands of `consul-cluster`."""

import re
import subprocess
import sys
from collections.abc import Generator, Sequence
from contextlib import contextmanager, suppress
from typing import Any

import typer

from consul_cluster.basics.kubectl import NOT_INSTALLED, KubectlError

# A snapshot of some GB on a slow disk takes minutes; everything else takes seconds.
TIMEOUT_SECONDS = 1800

# The last line of kubectl if it does not reach Kubernetes. The lines before it repeat the reason for each attempt.
_UNREACHABLE = re.compile(r"(The connection to the server|Unable to connect to the server).*\Z")

_INSTALL = "install it, or set the PATH of this shell as docs/how-to/operations/README.md says"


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


def run(command: Sequence[str], stdin: bytes = b"", timeout_seconds: int = TIMEOUT_SECONDS, **options: Any) -> str:
    """Run Pulumi and return its output. Raises OperationError if it fails, is missing, or does not end in time."""
    result = completed(command, stdin, timeout_seconds, **options)
    if result.returncode:
        raise OperationError(f"{_shown(command)} failed: {result.stdout}{result.stderr}".rstrip())
    return result.stdout


def completed(
    command: Sequence[str], stdin: bytes = b"", timeout_seconds: int = TIMEOUT_SECONDS, **options: Any
) -> subprocess.CompletedProcess[str]:
    """Run Pulumi with the `options` of subprocess. Raises OperationError if it is missing, or does not end in time."""
    options |= {"capture_output": True, "encoding": "utf-8", "errors": "replace"}
    try:
        return subprocess.run(command, input=stdin.decode(), check=False, timeout=timeout_seconds, **options)
    except subprocess.TimeoutExpired:
        raise OperationError(f"{_shown(command)} did not end within {timeout_seconds} s") from None
    except FileNotFoundError:
        raise OperationError(f"{command[0]} is not on the PATH: {_INSTALL}") from None


@contextmanager
def kubectl_errors(*arguments: str) -> Generator[None]:
    """Turn the failure of kubectl with these arguments into an OperationError, with the output of a pod's script."""
    try:
        yield
    except KubectlError as error:
        if str(error) == NOT_INSTALLED:
            raise OperationError(f"{error}: {_INSTALL}") from None
        messages = (error.output if "exec" in arguments else "") + error.errors or str(error)
        failure = _unreachable(messages) or f"{_shown(['kubectl', *arguments])} failed: {messages}"
        raise OperationError(failure.rstrip()) from None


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
