"""A pod in which a command runs its scripts, and which is deleted when the command ends."""

from collections.abc import Generator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import replace
from typing import Any

from consul_cluster.basics.identity import AGENT
from consul_cluster.basics.polling import poll
from consul_cluster.cli.server import Server
from consul_cluster.cli.terminal import OperationError
from consul_cluster.resources.kubernetes.job_copies import reusable_metadata

# How long the pod may take to start, and how long it then stays if the command is killed.
_START_SECONDS = 300
_KEPT_SECONDS = 3600


@contextmanager
def temporary_pod(server: Server, name: str, template: Mapping[str, Any]) -> Generator[Server]:
    """Start a pod with the template of a pod of the cluster, and yield a server whose scripts run in it.

    Raises OperationError if the pod does not start. So start it before anything changes.
    """
    job = replace(server, pod=server.create(waiting_job(name, template)))
    try:
        _wait_until_started(job)
        yield job
    finally:
        # If this fails, the pod ends by itself.
        with suppress(OperationError):
            server.kubectl("delete", job.pod, "--wait=false")


def waiting_job(name: str, template: Mapping[str, Any]) -> dict[str, Any]:
    """Return a Job whose pod is like those of a template, but only waits. Pure.

    The Job gets the labels of its pod from Kubernetes.
    """
    spec = template["spec"]
    container = {**spec["containers"][0], "name": AGENT, "command": ["sleep", str(_KEPT_SECONDS)]}
    return {
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": {"generateName": f"{name}-"},
        "spec": {
            "backoffLimit": 0,
            "ttlSecondsAfterFinished": 0,
            "template": {
                "metadata": reusable_metadata(template),
                "spec": {
                    **spec,
                    "restartPolicy": "Never",
                    # `sleep` ignores the signal that would end it.
                    "terminationGracePeriodSeconds": 1,
                    "containers": [container],
                },
            },
        },
    }


def _wait_until_started(server: Server) -> None:
    reason = message = ""
    for _ in poll(_START_SECONDS):
        if server.kubectl("get", server.pod, "--output=jsonpath={.status.ready}") == "1":
            return
        reason, message = newest_warning(
            server.pod.rpartition("/")[2], server.objects("events", "--field-selector=type=Warning")
        )
        # Kubernetes would try again with longer and longer pauses.
        if reason == "FailedCreate":
            raise OperationError(f"Kubernetes refuses a pod that this command needs; nothing was changed. {message}")
    raise OperationError(
        f"A pod that this command needs has not started after {_START_SECONDS} s; nothing was changed. "
        f"{reason}: {message}"
    )


def newest_warning(job: str, events: Sequence[Mapping[str, Any]]) -> tuple[str, str]:
    """Return the reason and the message of the newest warning about a Job or its pod. Pure."""
    own = [event for event in events if event["involvedObject"]["name"].startswith(job)]
    if not own:
        return "Pending", "Kubernetes gives no reason"
    newest = max(own, key=lambda event: event["lastTimestamp"] or event["eventTime"])
    return newest["reason"], newest["message"]
