"""What Kubernetes says about pods. Pure."""

import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Any

from consul_cluster.identity import AGENT, NAME_LABEL

READY = "Running"
"""The state of a pod that is ready."""

_ENDING = "Terminating"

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
        return _ENDING
    conditions = {condition["type"]: condition for condition in status.get("conditions", ())}
    if conditions.get("PodScheduled", {}).get("status") == "False":
        return f"Pending: {conditions['PodScheduled'].get('message')}"
    for container in (*status.get("initContainerStatuses", ()), *status.get("containerStatuses", ())):
        if waiting := container["state"].get("waiting"):
            said = waiting.get("message")
            if waiting["reason"] == "CrashLoopBackOff":
                # The last line of the log has the cause; Kubernetes' message has only the delay.
                ended = container.get("lastState", {}).get("terminated", {}).get("message", "")
                said = ended.strip().rpartition("\n")[2] or said
            sidecar = container["name"] if container["name"] != AGENT else ""
            return ": ".join(filter(None, (sidecar, waiting["reason"], said)))
    ready = conditions.get("Ready", {}).get("status") == "True"
    return READY if ready else f"{status['phase']}, not ready"


def cannot_start(job_pods: Mapping[str, Mapping[str, Any]]) -> Iterator[str]:
    """Yield the pods of Jobs that cannot start, for example because of their image."""
    for name, pod in job_pods.items():
        # The state contains a colon only if Kubernetes gives a reason.
        state = pod_state(pod)
        if pod["status"]["phase"] == "Pending" and ": " in state and not state.endswith(_STARTING):
            yield f"{name}, the pod of a Job, cannot start: {state}"


def not_ready(pods: Mapping[str, Mapping[str, Any]], deployments: Collection[str]) -> Iterator[str]:
    """Yield the Deployments without a pod, and their pods that are not ready, except those that are ending."""
    for deployment in deployments:
        own = {name: pod for name, pod in pods.items() if pod["metadata"]["labels"].get(NAME_LABEL) == deployment}
        if not own:
            yield f"The Deployment {deployment} has no pod: read its events, or run pulumi up --refresh"
        for name, pod in own.items():
            if (state := pod_state(pod)) not in (READY, _ENDING):
                yield f"{name}, a pod for the peers, is not ready: {state}"


def refused_pod(job: str, events: Sequence[Mapping[str, Any]]) -> str:
    """Return why a Job has no pod, and the settings that a quota demands. `events` have the reason FailedCreate."""
    reason = max(events, key=lambda event: event["lastTimestamp"])["message"]
    # Such as: failed quota: team: must specify limits.cpu for: script; requests.memory for: script
    demanded = re.findall(r"(?:limits|requests)\.(?:cpu|memory)", reason.partition("must specify")[2])
    remedy = f". Set {' and '.join(demanded)} in serverResources and clientResources" if demanded else ""
    return f"Kubernetes refuses the pod of the Job {job}: {reason}{remedy}"
