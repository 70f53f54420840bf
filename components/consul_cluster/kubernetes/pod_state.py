"""What Kubernetes says about a pod. Pure."""

import re
from collections.abc import Mapping
from typing import Any

from consul_cluster.basics.identity import AGENT

READY = "Running"
"""The state of a pod that is ready."""

ENDING = "Terminating"

CRASH = "Crash"
"""The first word of what `crash` returns."""

CRASH_REMEDY = (
    "If a change has caused the crash, take it back soon: other pods may get it too when they restart. "
    "If the cause is gone and the pod stays unready, delete the pod"
)

# Why the container of a new pod waits if nothing is wrong.
_STARTING = ("ContainerCreating", "PodInitializing")


def pod_state(pod: Mapping[str, Any] | None) -> str:
    """Return `Running` for a pod that is ready, or else what Kubernetes says about it.

    https://kubernetes.io/docs/concepts/workloads/pods/pod-lifecycle/
    """
    if pod is None:
        return "missing"
    status = pod["status"]
    if "deletionTimestamp" in pod["metadata"]:
        return ENDING
    conditions = {condition["type"]: condition for condition in status.get("conditions", ())}
    if conditions.get("PodScheduled", {}).get("status") == "False":
        return f"Pending: {conditions['PodScheduled'].get('message')}"
    for container in (*status.get("initContainerStatuses", ()), *status.get("containerStatuses", ())):
        if waiting := container["state"].get("waiting"):
            said = waiting.get("message")
            if waiting["reason"] == "CrashLoopBackOff":
                # The last line of the log has the cause; Kubernetes' message has only the delay.
                said = _last_log_line(container.get("lastState", {}).get("terminated", {})) or said
            sidecar = container["name"] if container["name"] != AGENT else ""
            return ": ".join(filter(None, (sidecar, waiting["reason"], said)))
    ready = conditions.get("Ready", {}).get("status") == "True"
    return READY if ready else f"{status['phase']}, not ready"


def obstacle(pod: Mapping[str, Any]) -> str:
    """Return the state of a pod that is Pending, if the state says why it cannot start; otherwise nothing."""
    # The state contains a colon only if Kubernetes gives a reason.
    state = pod_state(pod)
    return state if pod["status"]["phase"] == "Pending" and ": " in state and not state.endswith(_STARTING) else ""


def crash(pod: Mapping[str, Any]) -> str:
    """Return how a pod's agent has ended, until it passes its startup probe again; otherwise nothing."""
    for container in pod["status"].get("containerStatuses", ()):
        ended = container["state"].get("terminated") or container.get("lastState", {}).get("terminated")
        if container["name"] == AGENT and ended and not container.get("started") and pod_state(pod) != ENDING:
            how, said = f"{ended['reason']}, exit code {ended['exitCode']}", _last_log_line(ended) or "nothing"
            return f"{CRASH}: the agent has ended with {how}. It said: {said.rstrip('.')}"
    return ""


def _last_log_line(terminated: Mapping[str, Any]) -> str:
    return terminated.get("message", "").strip().rpartition("\n")[2]


def with_remedy(refusal: str) -> str:
    """Return Kubernetes' refusal of a pod. If a quota demands requests or limits, add which settings to set."""
    # Such as: failed quota: team: must specify limits.cpu for: script; requests.memory for: script
    demanded = re.findall(r"(?:limits|requests)\.(?:cpu|memory)", refusal.partition("must specify")[2])
    return f"{refusal}. Set {' and '.join(demanded)} in serverResources and clientResources" if demanded else refusal
