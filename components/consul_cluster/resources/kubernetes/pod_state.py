"""What Kubernetes says about a pod. Pure."""

import re
from collections.abc import Mapping
from typing import Any

from consul_cluster.basics.identity import AGENT
from consul_cluster.resources.consul.agent_config import DATA_DIR

READY = "Running"
"""The state of a pod that is ready."""

ENDING = "Terminating"

CRASH = "Crash"
"""The first word of what `crash` returns."""

HELD = "Held"
"""The first word of a reason that somebody else has caused."""

# What Consul says if it cannot read its Raft log or its snapshots.
_DAMAGED = re.compile("Failed to start Raft|failed to get log", re.IGNORECASE)

# Raft also fails to start if it refuses an option (ValidateConfig in hashicorp/raft), or cannot write to the volume.
_NOT_DAMAGED = re.compile(
    "is too (low|large)|ProtocolVersion|no space left|quota exceeded|read-only file system|permission denied"
)

_UNWRITABLE = re.compile(f"{DATA_DIR}.*permission denied", re.IGNORECASE)

_STACK_FRAME = re.compile(r"\.(go|s):\d+ \+0x")

# Why the container of a new pod waits if nothing is wrong.
_STARTING = ("ContainerCreating", "PodInitializing")

# Why a pod has a condition if its node is down.
_NODE_DOWN = ("NodeNotReady", "DeletionByTaintManager")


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


def has_ended(pod: Mapping[str, Any]) -> bool:
    """Return whether a pod's agent has ended, and Kubernetes has not restarted it yet."""
    containers = pod["status"].get("containerStatuses", ())
    return any(container["name"] == AGENT and "terminated" in container["state"] for container in containers)


def crash_remedy(how: str, stack: str, pod: str) -> str:
    """Return what to do about what `crash` has returned."""
    if _DAMAGED.search(how) and not _NOT_DAMAGED.search(how):
        return (
            "If a change has caused the crash, roll it back. Otherwise its data may be damaged: "
            f"if the other servers work, run consul-cluster repair {stack} {pod}"
        )
    return (
        "If a change has caused the crash, roll it back soon: other pods may get it too when they restart. "
        "If the cause is gone and the pod stays unready, delete the pod"
    )


def unwritable_volume(pod: Mapping[str, Any]) -> str:
    """Return the cause and the way out if a server has crashed because it may not write its data; otherwise nothing."""
    if not _UNWRITABLE.search(how := crash(pod)):
        return ""
    claims = [each["persistentVolumeClaim"] for each in pod["spec"]["volumes"] if "persistentVolumeClaim" in each]
    if not claims:
        return ""
    # OpenShift gives the user to the container.
    security = pod["spec"]["securityContext"] | pod["spec"]["containers"][0].get("securityContext", {})
    owner = f"{security.get('runAsUser', 'USER')}:{security.get('fsGroup', 'GROUP')}"
    return (
        f"Unwritable volume: the files on the volume of the claim {claims[0]['claimName']} belong to another user, "
        "such as root. Kubernetes does not apply the pod's fsGroup to some volumes, such as hostPath and NFS. Run "
        f"chown -R {owner} on the volume's directory, and then kubectl -n {pod['metadata']['namespace']} delete pod "
        f"{pod['metadata']['name']}. For a new cluster, you can set another storageClass instead. "
        f"The server said: {how.partition('It said: ')[2]}"
    )


def added_container(pod: Mapping[str, Any], template: Mapping[str, Any]) -> str:
    """Return how a container that is not in a pod's template keeps it from starting, being ready, or ending."""
    own = {each["name"] for key in ("containers", "initContainers") for each in template["spec"].get(key, ())}
    starters, containers = (pod["status"].get(key, ()) for key in ("initContainerStatuses", "containerStatuses"))
    ended = all("terminated" in each["state"] for each in containers if each["name"] in own)
    is_job = pod["spec"].get("restartPolicy") == "Never"
    for container in (*starters, *containers):
        name, waiting = container["name"], container["state"].get("waiting", {}).get("reason")
        if name in own or waiting in _STARTING or "deletionTimestamp" in pod["metadata"]:
            continue
        # Kubernetes itself ends a sidecar that is an init container.
        keeps_job = is_job and ended and container in containers and "terminated" not in container["state"]
        if keeps_job or (not container["ready"] and (not is_job or pod["status"]["phase"] == "Pending")):
            how = "keeps running after the script" if keeps_job else f"is not ready ({waiting or 'it has started'})"
            return (
                f"{HELD}: admission has added the container {name}, which {how}. Turn the injection off for these "
                "pods, with a label or an annotation in extraMetadata.pods"
            )
    return ""


def held_by_finalizer(pod: Mapping[str, Any]) -> str:
    """Return which finalizer keeps a pod after its deletion, and what to do; nothing if it has none."""
    metadata = pod["metadata"]
    if not metadata.get("finalizers"):
        return ""
    return (
        f"The pod {metadata['name']} has the finalizer {metadata['finalizers'][0]}, and Kubernetes cannot replace it "
        f"until that is removed. If no controller removes it, run kubectl -n {metadata['namespace']} patch pod "
        f"""{metadata["name"]} -p '{{"metadata": {{"finalizers": null}}}}'"""
    )


def slow_deletion(pod: Mapping[str, Any]) -> str:
    """Return what keeps a deleted pod, if that is a finalizer or a node that is down; otherwise nothing."""
    if "deletionTimestamp" not in pod["metadata"]:
        return ""
    if held := held_by_finalizer(pod):
        return f"{HELD}: {held}"
    if any(each.get("reason") in _NODE_DOWN for each in pod["status"].get("conditions", ())):
        return (
            f"{HELD}: the pod is deleted, but its node {pod['spec'].get('nodeName')} does not answer. See "
            "docs/how-to/operations/recover.md, Replace a lost node"
        )
    return ""


def paused_rollout(workload: Mapping[str, Any]) -> str:
    """Return how somebody has kept a StatefulSet from updating all its pods; otherwise nothing."""
    strategy, metadata = workload["spec"].get("updateStrategy", {}), workload["metadata"]
    partition = int(strategy.get("rollingUpdate", {}).get("partition", 0))
    if not partition and strategy.get("type") != "OnDelete":
        return ""
    patch = '{"spec": {"updateStrategy": {"type": "RollingUpdate", "rollingUpdate": {"partition": 0}}}}'
    return (
        f"Somebody has set {f'the partition {partition}' if partition else 'OnDelete'} in the updateStrategy of the "
        f"StatefulSet {metadata['name']}, so Kubernetes does not update all its pods. Run kubectl -n "
        f"{metadata['namespace']} patch statefulset {metadata['name']} -p '{patch}'"
    )


def _last_log_line(terminated: Mapping[str, Any]) -> str:
    """Return the last line, except that in which Consul only repeats its exit code; of a stack trace, the cause."""
    lines = [line for line in terminated.get("message", "").strip().splitlines() if "Exit code" not in line]
    if lines and _STACK_FRAME.search(lines[-1]):
        # Kubernetes keeps only the end of the log.
        causes = (line for line in lines if line.startswith(("panic: ", "fatal error: ")))
        return next(causes, "a long stack trace. Read its beginning with kubectl logs --previous")
    return lines[-1] if lines else ""


def with_remedy(refusal: str) -> str:
    """Return Kubernetes' refusal of a pod. If a quota demands requests or limits, add which settings to set."""
    # Such as: failed quota: team: must specify limits.cpu for: script; requests.memory for: script
    demanded = re.findall(r"(?:limits|requests)\.(?:cpu|memory)", refusal.partition("must specify")[2])
    return f"{refusal}. Set {' and '.join(demanded)} in serverResources and clientResources" if demanded else refusal
