"""Delete the pods that keep a rolling update from starting: docs/adr/0036-delete-stuck-pods.md."""

import asyncio
from collections.abc import Iterable, Mapping
from dataclasses import replace
from typing import Any

import pulumi

from consul_cluster.basics.kubectl import Kubectl, KubectlError, check_uid
from consul_cluster.basics.polling import poll
from consul_cluster.engine.provider_config import kubectl_of

# For one call of kubectl, and until Kubernetes has noticed the update of the StatefulSet.
_WAIT_SECONDS = 60

# From a server's start until it votes, and from the end of its watch until Kubernetes says that it has started.
_PROBE_SECONDS = 15


def may_be_stuck(status: Mapping[str, Any]) -> bool:
    """Return whether the status of a StatefulSet shows a pod that is not ready, or an unfinished rolling update."""
    unfinished = status.get("currentRevision") != status.get("updateRevision")
    return unfinished or status.get("readyReplicas", 0) < status.get("replicas", 0)


def stuck_pods(stateful_set: Mapping[str, Any], pods: Iterable[Mapping[str, Any]]) -> list[Mapping[str, Any]]:
    """Return the pods of a StatefulSet that have an outdated template, have not started, and are not being deleted."""
    return [
        pod
        for pod in pods
        if any(owner["uid"] == stateful_set["metadata"]["uid"] for owner in pod["metadata"].get("ownerReferences", ()))
        and pod["metadata"]["labels"].get("controller-revision-hash") != stateful_set["status"]["updateRevision"]
        # Not whether it is ready: without a leader, no server is.
        and not _has_started(pod)
        and "deletionTimestamp" not in pod["metadata"]
    ]


def _has_started(pod: Mapping[str, Any]) -> bool:
    """Return whether all containers of a pod run, and have passed their startup probes."""
    return {each.get("started") for each in pod["status"].get("containerStatuses", ())} == {True}


def _may_be_watched(pod: Mapping[str, Any], stateful_set: Mapping[str, Any]) -> bool:
    is_first = pod["metadata"]["name"].endswith(f"-{stateful_set['spec']['replicas'] - 1}")
    return not is_first and any("running" in each["state"] for each in pod["status"].get("containerStatuses", ()))


async def delete_stuck_pods(
    metadata: Mapping[str, Any], generation: int, opts: pulumi.ResourceOptions, watch_seconds: int = 0
) -> None:
    """Delete the stuck pods of the StatefulSet with this metadata, once Kubernetes has noticed its `generation`.

    A server that runs may be a voter that has not started because it is watched (vote.sh). It gets `watch_seconds` to
    finish, unless it is the first of the rolling update.

    A failure is only a warning, because most versions of Kubernetes go on by themselves.
    """
    try:
        kubectl = replace(await kubectl_of(opts), seconds=_WAIT_SECONDS)
        deleted = await asyncio.to_thread(_delete, kubectl, metadata, generation, watch_seconds)
    except KubectlError as error:
        pulumi.warn(
            f"Cannot delete pods that may block the rolling update of {metadata['name']}: {error}\n"
            "If the update replaces no pod, delete the pod that crashes or cannot start: "
            f"kubectl -n {metadata['namespace']} delete pod POD"
        )
        return
    if deleted:
        pulumi.info(f"Deleted outdated pods that had not started: {', '.join(deleted)}")


def _delete(kubectl: Kubectl, metadata: Mapping[str, Any], generation: int, watch_seconds: int) -> list[str]:
    """Delete the stuck pods, and return their names."""
    namespace, stateful_set = metadata["namespace"], _updated(kubectl, metadata, generation)
    stuck: list[Mapping[str, Any]] = []
    for _ in poll(watch_seconds and watch_seconds + _PROBE_SECONDS):
        stuck = stuck_pods(stateful_set, kubectl.objects(namespace, "pods"))
        if not watch_seconds or not any(_may_be_watched(pod, stateful_set) for pod in stuck):
            break
    if names := [pod["metadata"]["name"] for pod in stuck]:
        kubectl.run("--namespace", namespace, "delete", "pods", *names, "--wait=false", "--ignore-not-found")
    return names


def _updated(kubectl: Kubectl, metadata: Mapping[str, Any], generation: int) -> Mapping[str, Any]:
    """Wait for the generation, and return the StatefulSet. A pod deleted earlier would get the old template again."""
    for _ in poll(_WAIT_SECONDS):
        live = kubectl.get(metadata["namespace"], "statefulset", metadata["name"])
        check_uid(live, metadata["uid"])
        if live["status"].get("observedGeneration", 0) >= generation:
            return live
    raise KubectlError(f"Kubernetes has not noticed the new pod template within {_WAIT_SECONDS} s")
