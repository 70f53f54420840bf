"""The client for Kubernetes, for the program and for the command: docs/adr/0047-ask-the-cluster-of-the-provider.md."""

import json
import os
import subprocess
import time
from collections.abc import Callable, Generator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from itertools import takewhile
from pathlib import Path
from tempfile import TemporaryDirectory, TemporaryFile
from typing import IO, Any, TypeVar

ANSWER_SECONDS = 10
"""How long to wait for Kubernetes by default."""

# The time-out of `subprocess.run` counts neither the start of a process nor its end.
_OVERHEAD_SECONDS = 0.25

NOT_INSTALLED = "kubectl is not on the PATH"

Object = Mapping[str, Any]
"""An object as Kubernetes' API has it."""

Input = IO[bytes] | bytes | None
"""The input of a command, or a file with it."""

T = TypeVar("T")


class KubectlError(Exception):
    """Kubernetes was not asked, or gave no answer. The message says why, in one line."""

    def __init__(self, reason: str, errors: str = "", output: str = "") -> None:
        """Store all that kubectl has printed. If it finds only some objects, its `output` has them, also Secrets."""
        super().__init__(reason)
        self.errors, self.output = errors, output


@dataclass(frozen=True)
class Kubectl:
    """kubectl with a `kubeconfig`, `context` and `cluster` in `config`, or with the shell's.

    Each call may take `seconds`. With `start`, a value of `time.monotonic`, all calls end so long after it. The methods
    raise KubectlError. Do not use `get --raw`: up to 1.33 it drops the path of the server's URL (kubectl#1676).
    """

    config: Mapping[str, str] = field(default_factory=dict[str, str], repr=False)
    start: float | None = None
    seconds: float = ANSWER_SECONDS

    def run(self, *arguments: str, stdin: Input = None, stdout: IO[bytes] | None = None) -> str:
        """Return what kubectl prints, or write it to `stdout`."""
        left = self.seconds - (0 if self.start is None else time.monotonic() - self.start + _OVERHEAD_SECONDS)
        late = KubectlError(f"kubectl did not answer within {self.seconds:.0f} s")
        if left <= 0:
            raise late
        options = [f"--{key}={self.config[key]}" for key in ("context", "cluster") if key in self.config]
        if "delete" in takewhile("--".__ne__, arguments):
            # A user's kuberc may make kubectl ask. Without an answer, it deletes nothing, and succeeds.
            stdin = b"y\n"
        text, file = (stdin, None) if isinstance(stdin, bytes) else (None, stdin or subprocess.DEVNULL)
        # No pipe for the errors: on Windows, a credential plug-in that inherits it would outlast the time limit.
        with self._environment() as env, TemporaryFile() as stderr:
            streams: dict[str, Any] = {"stdin": file, "stdout": stdout or subprocess.PIPE, "stderr": stderr}
            try:
                command = ["kubectl", *options, *arguments]
                result = subprocess.run(command, input=text, env=env, check=False, timeout=left, **streams)
            except subprocess.TimeoutExpired:
                raise late from None
            except FileNotFoundError:
                raise KubectlError(NOT_INSTALLED) from None
            except OSError as error:
                raise KubectlError(f"kubectl did not start: {error}") from None
            stderr.seek(0)
            # A credential plug-in may write in the system's own encoding.
            errors, output = (each.decode(errors="replace") for each in (stderr.read(), result.stdout or b""))
        if result.returncode:
            reason = errors.strip().rpartition("\n")[2].removeprefix("error: ")
            raise KubectlError(f"kubectl failed: {reason}", errors, output)
        return output

    def json(self, *arguments: str, stdin: Input = None) -> Any:
        """Return what kubectl prints as JSON; an empty map if it prints nothing."""
        try:
            return json.loads(self.run(*arguments, "--output=json", stdin=stdin) or "{}")
        except json.JSONDecodeError:
            raise KubectlError("kubectl printed no JSON") from None

    def get(self, namespace: str, kind: str, name: str) -> Object:
        """Return one object."""
        return self.json("--namespace", namespace, "get", kind, name)

    def objects(self, namespace: str, *arguments: str, stdin: Input = None) -> list[Object]:
        """Return the objects that `kubectl get` finds. The `namespace` is empty for kinds that have none."""
        found = self.json("--namespace", namespace, "get", *arguments, stdin=stdin)
        return found.get("items", [found] if found else [])

    @contextmanager
    def _environment(self) -> Generator[Mapping[str, str]]:
        """Yield kubectl's environment. A provider's `kubeconfig` is a path, or the contents with credentials."""
        kubeconfig = self.config.get("kubeconfig", "")
        if "\n" in kubeconfig or kubeconfig.lstrip().startswith("{"):
            # On Windows, kubectl could not open a NamedTemporaryFile.
            with TemporaryDirectory() as folder:
                file = Path(folder, "kubeconfig")
                file.touch(mode=0o600)
                file.write_bytes(kubeconfig.encode())
                yield os.environ | {"KUBECONFIG": str(file)}
        else:
            yield os.environ | ({"KUBECONFIG": str(Path(kubeconfig).expanduser())} if kubeconfig else {})


def answer(ask: Callable[..., T], *arguments: Any) -> T | KubectlError:
    """Return what `ask(*arguments)` returns, or why Kubernetes gave no answer."""
    try:
        return ask(*arguments)
    except KubectlError as error:
        return error


def not_checked(answers: Mapping[str, Any]) -> str:
    """Return a line with the subjects whose answers are missing, and why; an empty string if none is. Pure."""
    errors = {subject: each for subject, each in answers.items() if isinstance(each, KubectlError)}
    return f"Not checked: {', '.join(errors)}. The reason: {next(iter(errors.values()))}" if errors else ""


def check_uid(live: Object, uid: str) -> None:
    """Raise KubectlError unless an object that kubectl has read has the UID that the stack knows for it."""
    if live["metadata"]["uid"] != uid:
        raise KubectlError("the provider's context is another Kubernetes cluster than the stack's")
