"""Say why a Job or a rollout does not end, while the update waits for it.

Pulumi leaves out the reasons of a Job's containers, such as an image that does not exist (processPodMessages in its
Kubernetes provider), and those of a claim. It shows others only as progress, until its time-out.
"""

import asyncio
from collections.abc import Callable, Generator, Sequence
from contextlib import contextmanager
from functools import partial

import pulumi

from consul_cluster.basics.identity import selector
from consul_cluster.basics.kubectl import Kubectl, KubectlError, Object, answer
from consul_cluster.engine.hooks import resource_hook, unique_hook_name
from consul_cluster.engine.output_values import hook_value
from consul_cluster.engine.provider_config import kubectl_of
from consul_cluster.resources.kubernetes.pod_state import (
    CRASH,
    HELD,
    READY,
    added_container,
    crash,
    crash_remedy,
    obstacle,
    paused_rollout,
    pod_state,
    slow_deletion,
    unwritable_volume,
    with_remedy,
)

# The time between two looks. Most Jobs end before the first look.
_SECONDS = 10

# An agent's pod may be Pending for so many looks in a row, while its volume is created or attached.
_AGENT_LOOKS = 3

WAITING = "Waiting"
"""The first word of a reason that may be no fault."""

Look = Callable[[Kubectl, Object], tuple[str, str]]
"""Returns, for a workload's metadata, a phrase that names a pod, and what keeps it from starting, if anything does."""


def watch_job(name: str, minutes: int, opts: pulumi.ResourceOptions, advice: str = "") -> pulumi.ResourceHookBinding:
    """Return the hooks that warn of a Job's pod that is Pending or refused. They need kubectl.

    `advice` follows the warning about an image that cannot be pulled. It also follows a failure, even without kubectl.
    """
    return _Watch(_look_at_job, 1, minutes, opts, advice).hooks(name)


def watch_rollout(kind: str, name: str, minutes: int, opts: pulumi.ResourceOptions) -> pulumi.ResourceHookBinding:
    """Return the hooks that name what a StatefulSet, a DaemonSet or a Deployment waits for. They need kubectl."""
    return _Watch(partial(_look_at_rollout, kind), _AGENT_LOOKS, minutes, opts).hooks(name)


@contextmanager
def watching_job(metadata: Object, minutes: int, opts: pulumi.ResourceOptions) -> Generator[None]:
    """Watch a Job that Pulumi does not create. `metadata` has its namespace and its labels."""
    task = asyncio.create_task(_Watch(_look_at_job, 1, minutes, opts).watch(metadata))
    try:
        yield
    finally:
        task.cancel()


class _Watch:
    """Looks at the pods of a resource while Pulumi creates or updates it, for at most `minutes`."""

    def __init__(self, look: Look, looks: int, minutes: int, opts: pulumi.ResourceOptions, advice: str = "") -> None:
        """Prepare the watch. A pod is named when so many `looks` in a row have found an obstacle."""
        self._look, self._looks, self._minutes, self._opts = look, looks, minutes, opts
        self._advice = advice
        self._task: asyncio.Task[None] | None = None

    def hooks(self, name: str) -> pulumi.ResourceHookBinding:
        """Return the hooks that start and stop the watch of a resource."""
        start, stop = resource_hook(f"{name}-starts", self._start), resource_hook(f"{name}-ends", self._stop)
        errors = [pulumi.ErrorHook(unique_hook_name(f"{name}-fails"), self._advise)] if self._advice else None
        return pulumi.ResourceHookBinding(
            before_create=[start], after_create=[stop], before_update=[start], after_update=[stop], on_error=errors
        )

    async def _start(self, args: pulumi.ResourceHookArgs) -> None:
        self._task = asyncio.create_task(self.watch(await hook_value(args.new_inputs, "metadata")))

    async def _stop(self, _args: pulumi.ResourceHookArgs) -> None:
        if self._task:
            self._task.cancel()

    async def _advise(self, _args: pulumi.ErrorHookArgs) -> bool:
        pulumi.warn(self._advice)
        # Do not try again.
        return False

    async def watch(self, metadata: Object) -> None:
        """Name each kind of reason once."""
        named, seen = set[str](), list[str]()
        for _ in range(self._minutes * 60 // _SECONDS):
            await asyncio.sleep(_SECONDS)
            try:
                pod, reason = await asyncio.to_thread(self._look, await kubectl_of(self._opts), metadata)
            except KubectlError as error:
                command = f"kubectl -n {metadata['namespace']} get pods"
                pulumi.info(f"Cannot look at the pods: {error}. Try {command}", ephemeral=True)
                continue
            seen.append(pod if reason else "")
            if not reason or seen[-self._looks :] != [pod] * self._looks:
                continue
            kind = reason.partition(":")[0].replace("ImagePullBackOff", "ErrImagePull")
            if kind == "Pulling":
                pulumi.info(f"{pod} is Pending. {reason}", ephemeral=True)
            elif kind == WAITING:
                if pod not in named:
                    named.add(pod)
                    pulumi.info(f"{pod} waits{reason.removeprefix(WAITING)}")
            elif kind not in named:
                named.add(kind)
                # One line: until the update ends, Pulumi shows only the first.
                state = {CRASH: "is not ready", HELD: "is held up"}.get(kind, "cannot start")
                remedy = (
                    f" {crash_remedy(reason, pulumi.get_stack(), pod.rpartition(' ')[2])}." if kind == CRASH else ""
                )
                if "ImagePull" in reason and self._advice:
                    remedy = f" {self._advice}."
                advice = f"{pod} {state}, and the update waits for it. To give up, press Ctrl-C.{remedy}"
                pulumi.warn(f"{' '.join(reason.split()).rstrip('.')}. {advice}")


def _look_at_job(kubectl: Kubectl, metadata: Object) -> tuple[str, str]:
    """Look at the pod of the newest Job with the labels in `metadata`."""
    namespace = metadata["namespace"]
    # The Jobs of a CronJob can have the same labels.
    found = _sorted(kubectl, namespace, "jobs", selector(metadata["labels"]))
    jobs = [job for job in found if "ownerReferences" not in job["metadata"]]
    if not jobs:
        return "", ""
    pods = _sorted(kubectl, namespace, "pods", selector(jobs[-1]["spec"]["selector"]["matchLabels"]))
    if not pods:
        return f"The pod of the Job {jobs[-1]['metadata']['name']}", _refusal(kubectl, jobs[-1])
    pod, phrase = pods[-1], f"The pod {pods[-1]['metadata']['name']}"
    if added := added_container(pod, jobs[-1]["spec"]["template"]):
        return phrase, added
    if pod["status"]["phase"] == "Pending":
        return _pending(kubectl, pod)
    # The script says what it waits for: say_why in library.sh.
    said = _last_line(kubectl, pod) if pod["status"]["phase"] == "Running" else ""
    return phrase, said if said.startswith(f"{WAITING}:") else ""


def _look_at_rollout(kind: str, kubectl: Kubectl, metadata: Object) -> tuple[str, str]:
    """Look at the oldest pod with a fault, or else for a pod that Kubernetes has refused, or one that is not ready."""
    namespace, name = metadata["namespace"], metadata["name"]
    live = kubectl.get(namespace, kind, name)
    labels = selector(live["spec"]["selector"]["matchLabels"])
    pods = _sorted(kubectl, namespace, "pods", labels)
    # A Deployment's pods belong to its newest ReplicaSet.
    owner = [live, *(_sorted(kubectl, namespace, "replicasets", labels) if kind == "Deployment" else ())][-1]
    own = [pod for pod in pods if owner["metadata"]["uid"] in str(pod["metadata"].get("ownerReferences"))]
    for pod in pods:
        # An older pod may have a container that the update removes.
        added = added_container(pod, live["spec"]["template"]) if pod in own and _is_current(pod, live) else ""
        if reason := unwritable_volume(pod) or crash(pod) or slow_deletion(pod) or added:
            return f"The pod {pod['metadata']['name']}", reason
    if pending := [pod for pod in pods if pod["status"]["phase"] == "Pending"]:
        return _pending(kubectl, pending[0])
    wanted = owner["spec"].get("replicas", owner["status"].get("desiredNumberScheduled", 0))
    if len(own) < wanted and (refusal := _refusal(kubectl, owner)):
        return f"A pod of the {kind} {name}", refusal
    if unready := [pod for pod in pods if pod_state(pod) != READY]:
        state, said = pod_state(unready[0]), _last_line(kubectl, unready[0])
        hint = " A server also waits for the quorum, and while it is watched." if kind == "StatefulSet" else ""
        return f"The pod {unready[0]['metadata']['name']}", f"{WAITING}: {state}.{hint} Its last message: {said}"
    return f"The {kind} {name}", f"{HELD}: {paused}" if (paused := paused_rollout(live)) else ""


def _is_current(pod: Object, workload: Object) -> bool:
    """Return whether a pod has the newest template of its StatefulSet or DaemonSet."""
    labels = pod["metadata"]["labels"]
    if workload["kind"] == "StatefulSet":
        return labels.get("controller-revision-hash") == workload["status"].get("updateRevision")
    generation = workload["metadata"].get("annotations", {}).get("deprecated.daemonset.template.generation")
    return labels.get("pod-template-generation") == generation


def _last_line(kubectl: Kubectl, pod: Object) -> str:
    """Return the last line in the log of a pod's first container; an empty string if it cannot be read."""
    metadata, container = pod["metadata"], f"--container={pod['spec']['containers'][0]['name']}"
    said = answer(kubectl.run, "--namespace", metadata["namespace"], "logs", metadata["name"], container, "--tail=1")
    return "" if isinstance(said, KubectlError) else said.strip()


def _pending(kubectl: Kubectl, pod: Object) -> tuple[str, str]:
    # Only an event says that a Secret is missing, or that the pull of an image takes long.
    state = obstacle(pod).removeprefix("script: ") or _last_warning(kubectl, pod)
    # The scheduler says nothing while a provisioner works, and only "unbound" if a claim has no volume.
    claims = _unbound_claims(kubectl, pod) if "nodeName" not in pod["spec"] else []
    return f"The pod {pod['metadata']['name']}", ". ".join(each.rstrip(". ") for each in (state, *claims) if each)


def _unbound_claims(kubectl: Kubectl, pod: Object) -> list[str]:
    """Return why each claim of a pod has no volume, unless the claim only waits for the pod."""
    sources = (volume.get("persistentVolumeClaim") for volume in pod["spec"].get("volumes", ()))
    names, found = [f"pvc/{source['claimName']}" for source in sources if source], list[str]()
    # The scheduler itself names a claim that does not exist.
    for claim in kubectl.objects(pod["metadata"]["namespace"], *names, "--ignore-not-found") if names else ():
        name = claim["metadata"]["name"]
        events = _events(kubectl, claim) if claim["status"]["phase"] != "Bound" else ()
        said = [each for each in events if not each["reason"].startswith("WaitFor")]
        if last := [each for each in said if each["type"] == "Warning"] or said:
            found.append(f"{last[-1]['reason']}: the claim {name} has no volume: {last[-1]['message']}")
    return found


def _refusal(kubectl: Kubectl, workload: Object) -> str:
    return with_remedy(_last_warning(kubectl, workload, "reason=FailedCreate"))


def _last_warning(kubectl: Kubectl, subject: Object, *conditions: str) -> str:
    """Return the last warning about an object, or that its image is being pulled."""
    events = _events(kubectl, subject, *conditions)
    said = [each for each in events if each["type"] == "Warning" or each["reason"] == "Pulling"]
    return f"{said[-1]['reason']}: {said[-1]['message']}" if said else ""


def _events(kubectl: Kubectl, subject: Object, *conditions: str) -> Sequence[Object]:
    fields = ",".join((f"involvedObject.uid={subject['metadata']['uid']}", *conditions))
    return _sorted(kubectl, subject["metadata"]["namespace"], "events", f"--field-selector={fields}")


def _sorted(kubectl: Kubectl, namespace: str, kind: str, selector: str) -> Sequence[Object]:
    """Return objects, the newest last."""
    return kubectl.objects(namespace, kind, selector, "--sort-by=.metadata.creationTimestamp")
