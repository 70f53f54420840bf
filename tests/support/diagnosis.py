"""What is left of a failed end-to-end test, whose Kubernetes is gone when somebody reads of the failure."""

import re

from tests.support.consul import Consul
from tools.devcluster.errors import DevclusterError
from tools.devcluster.local_kubernetes import LocalKubernetes

EVENTS = 60
LOG_LINES = 25


def diagnosis(cluster: LocalKubernetes) -> str:
    """Return all pods, the last events, and the last log lines of all pods that this project or its tests made.

    If Kubernetes does not answer, return its error: the report of the failed test must not fail itself.
    """

    def kubectl(*arguments: str, namespace: str = "default", check: bool = False) -> str:
        return Consul(cluster.kubeconfig, namespace).kubectl("--request-timeout=10s", *arguments, check=check)

    try:
        pods = kubectl("get", "pods", "--all-namespaces", "--output=wide", check=True)
    except (DevclusterError, AssertionError) as error:
        return str(error)
    events = kubectl("get", "events", "--all-namespaces", "--sort-by=.metadata.creationTimestamp")
    parts = [pods, "\n".join(events.splitlines()[-EVENTS:])]
    for namespace, pod, _, _, restarts in (line.split()[:5] for line in pods.splitlines()[1:]):
        if namespace != "kube-system":
            every = ("--all-containers", "--ignore-errors", "--prefix")
            log = kubectl("logs", pod, f"--tail={LOG_LINES}", *every, namespace=namespace)
            parts.append(f"{namespace}/{pod}:\n{log}")
            if restarts != "0":
                log = kubectl("logs", pod, "--previous", *every, namespace=namespace)
                parts.append(f"{namespace}/{pod} before its restart:\n{_end(log)}")
    return "\n\n".join(parts)


def _end(log: str) -> str:
    """Return the last lines of a log, or those around the crash of a Go program, which prints long traces after it."""
    lines = log.splitlines()
    crash = next((index for index, line in enumerate(lines) if re.search("] (panic|fatal error): ", line)), len(lines))
    return "\n".join(lines[max(0, crash - LOG_LINES) : crash + LOG_LINES])
