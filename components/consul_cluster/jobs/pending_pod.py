"""Say why the pod of a Job does not start.

Pulumi says why a StatefulSet's pod does not start. It leaves out the reasons of a Job's containers, such as an image
that does not exist (processPodMessages in its Kubernetes provider), and shows a quota's refusal only as progress.
"""

import asyncio
from collections.abc import Mapping, Sequence
from typing import Any

import pulumi

from consul_cluster.changes.provider_kubectl import Kubectl, KubectlError, kubectl_of
from consul_cluster.engine.output_values import hook_value
from consul_cluster.identity import selector
from consul_cluster.kubernetes.pod_state import obstacle, with_remedy

# The time between two looks, and the limit of a call of kubectl. Most Jobs end before the first look.
_SECONDS = 10


class PendingPod:
    """Warns of a Job's pod that is Pending or refused, while the update waits for the Job. It needs kubectl."""

    def __init__(self, job: str, opts: pulumi.ResourceOptions) -> None:
        """Prepare the hooks; `job` is the name of the resource, and `opts` are its options."""
        self._opts = opts
        self._task: asyncio.Task[None] | None = None
        start, stop = pulumi.ResourceHook(f"{job}-starts", self._start), pulumi.ResourceHook(f"{job}-ends", self._stop)
        self.hooks = pulumi.ResourceHookBinding(before_create=[start], after_create=[stop])

    async def _start(self, args: pulumi.ResourceHookArgs) -> None:
        metadata, spec = await hook_value(args.new_inputs, "metadata"), await hook_value(args.new_inputs, "spec")
        self._task = asyncio.create_task(
            _watch(metadata["namespace"], metadata["labels"], spec["activeDeadlineSeconds"], self._opts)
        )

    async def _stop(self, _args: pulumi.ResourceHookArgs) -> None:
        if self._task:
            self._task.cancel()


async def _watch(namespace: str, labels: Mapping[str, str], seconds: float, opts: pulumi.ResourceOptions) -> None:
    """Name each kind of reason once, until Kubernetes ends the Job."""
    named = set[str]()
    for _ in range(int(seconds) // _SECONDS):
        await asyncio.sleep(_SECONDS)
        try:
            pod, reason = await asyncio.to_thread(_look, await kubectl_of(opts), namespace, labels)
        except KubectlError as error:
            pulumi.info(f"Cannot look at the Job's pod: {error}. Try kubectl -n {namespace} get pods", ephemeral=True)
            continue
        if not reason:
            continue
        kind = reason.partition(":")[0].replace("ImagePullBackOff", "ErrImagePull")
        if kind == "Pulling":
            pulumi.info(f"{pod} is Pending. {reason}", ephemeral=True)
        elif kind not in named:
            named.add(kind)
            # One line: until the update ends, Pulumi shows only the first.
            advice = f"{pod} cannot start, and the update waits for it. To give up, press Ctrl-C."
            pulumi.warn(f"{' '.join(reason.split()).rstrip('.')}. {advice}")


def _look(kubectl: Kubectl, namespace: str, labels: Mapping[str, str]) -> tuple[str, str]:
    """Return a phrase that names the newest Job's pod, and what keeps the pod from starting, if anything does."""
    # The Jobs of a CronJob can have the same labels.
    jobs = [
        job for job in _sorted(kubectl, namespace, "jobs", selector(labels)) if "ownerReferences" not in job["metadata"]
    ]
    if not jobs:
        return "", ""
    pods = _sorted(kubectl, namespace, "pods", selector(jobs[-1]["spec"]["selector"]["matchLabels"]))
    if not pods:
        refusal = _last_event(kubectl, namespace, jobs[-1], "reason=FailedCreate")
        return f"The pod of the Job {jobs[-1]['metadata']['name']}", with_remedy(refusal)
    if pods[-1]["status"]["phase"] != "Pending":
        return "", ""
    # Only an event says that a Secret is missing, or that the pull of an image takes long.
    reason = obstacle(pods[-1]).removeprefix("script: ") or _last_event(kubectl, namespace, pods[-1])
    return f"The pod {pods[-1]['metadata']['name']}", reason


def _last_event(kubectl: Kubectl, namespace: str, subject: Mapping[str, Any], *conditions: str) -> str:
    """Return the last warning about an object, or that its image is being pulled."""
    fields = ",".join((f"involvedObject.uid={subject['metadata']['uid']}", *conditions))
    events = _sorted(kubectl, namespace, "events", f"--field-selector={fields}")
    said = [each for each in events if each["type"] == "Warning" or each["reason"] == "Pulling"]
    return f"{said[-1]['reason']}: {said[-1]['message']}" if said else ""


def _sorted(kubectl: Kubectl, namespace: str, kind: str, selector: str) -> Sequence[Mapping[str, Any]]:
    """Return objects, the newest last."""
    return kubectl.get(namespace, kind, selector, "--sort-by=.metadata.creationTimestamp", seconds=_SECONDS)["items"]
