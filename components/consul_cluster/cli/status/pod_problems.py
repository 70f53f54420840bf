"""What `consul-cluster status` says about pods that do not start or are not ready. Pure."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Any

from consul_cluster.basics.identity import NAME_LABEL
from consul_cluster.resources.kubernetes.pod_state import (
    ENDING,
    READY,
    crash,
    crash_remedy,
    obstacle,
    pod_state,
    unwritable_volume,
    with_remedy,
)


def cannot_start(job_pods: Mapping[str, Mapping[str, Any]]) -> Iterator[str]:
    """Yield the pods of Jobs that cannot start, for example because of their image."""
    for name, pod in job_pods.items():
        if state := obstacle(pod):
            yield f"{name}, the pod of a Job, cannot start: {state}"


def crashed(stack: str, agent_pods: Mapping[str, Mapping[str, Any]]) -> Iterator[str]:
    """Yield the agents that have crashed, and have not passed their startup probes again."""
    for name, pod in agent_pods.items():
        if cause := unwritable_volume(pod):
            yield f"{name}: {cause}"
        elif how := crash(pod):
            yield f"{name}: {how}. {crash_remedy(how, stack, name)}"


def not_ready(pods: Mapping[str, Mapping[str, Any]], deployments: Collection[str]) -> Iterator[str]:
    """Yield the Deployments without a pod, and their pods that are not ready, except those that are ending."""
    for deployment in deployments:
        own = {name: pod for name, pod in pods.items() if pod["metadata"]["labels"].get(NAME_LABEL) == deployment}
        if not own:
            yield f"The Deployment {deployment} has no pod: read its events, or run pulumi up --refresh"
        for name, pod in own.items():
            if (state := pod_state(pod)) not in (READY, ENDING):
                yield f"{name}, a pod of the Deployment {deployment}, is not ready: {state}"


def refused_pod(job: str, events: Sequence[Mapping[str, Any]]) -> str:
    """Return why a Job has no pod. `events` have the reason FailedCreate."""
    reason = max(events, key=lambda event: event["lastTimestamp"])["message"]
    return f"Kubernetes refuses the pod of the Job {job}: {with_remedy(reason)}"
