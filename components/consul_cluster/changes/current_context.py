"""Run kubectl in its current context, for what the Kubernetes provider cannot do."""

import shutil
import subprocess
from collections.abc import Mapping
from typing import Any

from consul_cluster.engine.stack import is_connected


def kubectl(*arguments: str, seconds: float, stdin: str = "") -> str:
    """Return what kubectl prints. Raises TimeoutError after `seconds`, or OSError with its last message if it fails."""
    if not shutil.which("kubectl"):
        raise OSError("kubectl is not on the PATH")
    command = ["kubectl", *arguments]
    try:
        result = subprocess.run(command, input=stdin, capture_output=True, text=True, check=False, timeout=seconds)
    except subprocess.TimeoutExpired:
        raise TimeoutError(f"kubectl did not answer within {seconds:.0f} s") from None
    if result.returncode:
        raise OSError("kubectl failed: " + result.stderr.strip().rpartition("\n")[2])
    return result.stdout


def check_context(seconds: float) -> None:
    """Raise OSError unless the stack has a cluster, and kubectl a context. Without one, it calls localhost:8080."""
    if not is_connected():
        raise OSError("this preview has no cluster")
    kubectl("config", "current-context", seconds=seconds)


def check_uid(live: Mapping[str, Any], uid: str) -> None:
    """Raise OSError unless an object that kubectl has read has the UID that the stack knows for it."""
    if live["metadata"]["uid"] != uid:
        raise OSError("kubectl's current context is another Kubernetes cluster than the stack's")
