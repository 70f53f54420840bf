"""Run kubectl on the cluster of the Kubernetes provider, for what the provider cannot do.

The program has no other way to the live cluster: docs/adr/0047-ask-the-cluster-of-the-provider.md.
"""

import json
import os
import shutil
import subprocess
import time
from collections.abc import Generator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import pulumi

from consul_cluster.engine.provider_config import provider_config
from consul_cluster.engine.stack import is_connected

_DEFAULT_SECONDS = 10


class KubectlError(Exception):
    """Kubernetes was not asked, or gave no answer. The message says why."""


@dataclass(frozen=True)
class Kubectl:
    """kubectl with a provider's `kubeconfig`, `context` and `cluster`. Its methods raise KubectlError.

    Each call may take `seconds`. With `start`, a value of `time.monotonic`, all calls end so long after it.
    """

    config: Mapping[str, str] = field(repr=False)
    start: float | None = None
    seconds: float = _DEFAULT_SECONDS

    def within(self, seconds: float) -> "Kubectl":
        """Return a kubectl with another limit."""
        return replace(self, seconds=seconds)

    def run(self, *arguments: str, stdin: str = "") -> str:
        """Return what kubectl prints."""
        left = self.seconds if self.start is None else self.start + self.seconds - time.monotonic()
        late = KubectlError(f"kubectl did not answer within {self.seconds:.0f} s")
        if left <= 0:
            raise late
        if not shutil.which("kubectl"):
            raise KubectlError("kubectl is not on the PATH")
        options = [f"--{key}={self.config[key]}" for key in ("context", "cluster") if key in self.config]
        command = ["kubectl", *options, *arguments]
        try:
            with self._environment() as env:
                result = subprocess.run(
                    command, input=stdin, env=env, capture_output=True, encoding="utf-8", check=False, timeout=left
                )
        except subprocess.TimeoutExpired:
            raise late from None
        except OSError as error:
            raise KubectlError(f"kubectl did not start: {error}") from None
        if result.returncode:
            raise KubectlError("kubectl failed: " + result.stderr.strip().rpartition("\n")[2].removeprefix("error: "))
        return result.stdout

    def get(self, namespace: str, *arguments: str) -> Any:
        """Return the object or the list that `kubectl get` finds."""
        return _parsed(self.run("--namespace", namespace, "get", *arguments, "--output=json"))

    def read(self, path: str) -> Any:
        """Return the answer at a path of the API. Unlike `get`, this needs no discovery of the cluster's APIs."""
        return _parsed(self.run("get", "--raw", path))

    @contextmanager
    def _environment(self) -> Generator[Mapping[str, str]]:
        """Yield kubectl's environment. The provider's `kubeconfig` is a path, or the contents with credentials."""
        kubeconfig = self.config.get("kubeconfig", "")
        if "\n" in kubeconfig or kubeconfig.lstrip().startswith("{"):
            # On Windows, kubectl could not open a NamedTemporaryFile.
            with TemporaryDirectory() as folder:
                file = Path(folder, "kubeconfig")
                file.touch(mode=0o600)
                file.write_bytes(kubeconfig.encode())
                yield os.environ | {"KUBECONFIG": str(file)}
        elif kubeconfig:
            yield os.environ | {"KUBECONFIG": str(Path(kubeconfig).expanduser())}
        else:
            yield os.environ


def _parsed(printed: str) -> Any:
    try:
        return json.loads(printed)
    except json.JSONDecodeError:
        raise KubectlError("kubectl printed no JSON") from None


async def kubectl_of(opts: pulumi.ResourceOptions, seconds: float | None = None) -> Kubectl:
    """Return kubectl for the cluster of resources with these options. Raises KubectlError if it is not known.

    `seconds` is a limit for all calls together. It counts from when the provider exists.
    """
    if not is_connected():
        raise KubectlError("this preview has no cluster")
    config = await provider_config(opts)
    if config is None:
        raise KubectlError("this preview does not know the provider's cluster yet")
    kubectl = Kubectl(config, time.monotonic(), seconds) if seconds else Kubectl(config)
    # Without a context, kubectl would call localhost:8080. In a pod it calls the pod's cluster, as the provider does.
    if config or "KUBERNETES_SERVICE_HOST" not in os.environ:
        try:
            kubectl.run("config", "view", "--minify")
        except KubectlError as error:
            raise KubectlError(str(error).replace(" in order to minify", " in the kubeconfig")) from None
    return kubectl


def check_uid(live: Mapping[str, Any], uid: str) -> None:
    """Raise KubectlError unless an object that kubectl has read has the UID that the stack knows for it."""
    if live["metadata"]["uid"] != uid:
        raise KubectlError("the provider's context is another Kubernetes cluster than the stack's")
