"""Find what would keep a server's new pod from starting: one reader, and one pure function."""

import json
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field, replace
from typing import Any, NamedTuple

from consul_cluster.basics.kubectl import Kubectl, KubectlError, Object, answer, not_checked
from consul_cluster.resources.kubernetes.platform import Node, nodes_in
from consul_cluster.resources.kubernetes.pod_state import held_by_finalizer, with_remedy
from consul_cluster.update.live.findings import (
    Finding,
    by_name,
    claim_names,
    deleted_storage,
    detached_pods,
    is_being_deleted,
    volumes_of,
)
from consul_cluster.update.live.room import exceeded_quotas, grows, without_node

# What admission says about a pod, unlike an API server that is unreachable. The second pattern is about the question.
_REFUSED = re.compile("forbidden|denied|is invalid|failed calling webhook", re.IGNORECASE)
_NOT_ASKED = re.compile("cannot create resource|Unable to connect|does not support dry run")

_FULL_QUOTA = "exceeded quota"
_CONTROLLER = "--as=system:serviceaccount:kube-system:statefulset-controller"
_RUNNING = "--field-selector=status.phase!=Succeeded,status.phase!=Failed"


class Source(NamedTuple):
    """A Secret or a ConfigMap that a pod needs, with a key if it needs that one."""

    kind: str
    name: str
    key: str = ""


@dataclass(frozen=True)
class Trial:
    """The result of a dry run: the new pod with what admission adds, and the refusal, if there is one.

    A refusal is not `certain` if it was only the user's: a policy may let only controllers create pods.
    """

    pod: Object = field(default_factory=dict[str, Any])
    refusal: str = ""
    certain: bool = True


@dataclass(frozen=True)
class Surroundings:
    """What Kubernetes says about the servers' next pods. What it did not say is empty, and named in `unchecked`."""

    objects: Sequence[Object] = ()
    """The servers' pods, claims and volumes, and the quotas of the namespace."""
    nodes: Sequence[Node] = ()
    neighbours: Sequence[Object] = ()
    """The pods of all namespaces. They are read only if a server may not fit where it is."""
    missing: Sequence[Source] = ()
    trial: Trial = field(default_factory=Trial)
    unchecked: str = ""


def obstacles(servers: Object, around: Surroundings) -> Iterator[Finding]:
    """Yield why a pod of the StatefulSet `servers` could not start in place of one that runs. Pure."""
    yield from deleted_storage(servers, around.objects)
    yield from detached_pods(servers, around.objects)
    old_pods = _old_pods(servers, around.objects)
    for pod in old_pods:
        # The controller that has set a finalizer may remove it in time.
        if held := held_by_finalizer(pod):
            yield Finding(held, certain=is_being_deleted(pod), server=pod["metadata"]["name"])
    for kind, name, key in around.missing:
        lack = f"has no key {key}" if key else "is missing"
        way = "If the stack declares it, pulumi up --refresh restores it. Otherwise restore it yourself"
        yield Finding(f"The {kind} {name} {lack}, and a server's new pod needs it. {way}", missing=name)
    refusal = around.trial.refusal
    # The dry run has counted its pod on top of the one that it would replace.
    if refusal and _FULL_QUOTA not in refusal:
        gone = re.search(r'(?:serviceaccount "|no PriorityClass with name )([^" ]+)(?:" not| was) found', refusal)
        yield Finding(
            f"Kubernetes {'would' if around.trial.certain else 'may'} refuse a server's new pod: "
            f"{with_remedy(refusal.rstrip('.'))}. Change the settings so that it accepts the pod, or ask the "
            "platform's owner",
            certain=around.trial.certain,
            missing=gone[1] if gone else "",
        )
    new = around.trial.pod or servers["spec"]["template"]
    quotas = [
        quota
        for name, quota in by_name(around.objects, "ResourceQuota").items()
        if not quota["spec"].keys() & {"scopes", "scopeSelector"} or f"{_FULL_QUOTA}: {name}," in refusal
    ]
    yield from exceeded_quotas(quotas, old_pods, new)
    if around.nodes:
        yield from without_node(old_pods, new, volumes_of(servers, around.objects), around.nodes, around.neighbours)


def sources(pod: Mapping[str, Any]) -> list[Source]:
    """Return the Secrets, the ConfigMaps and their keys without which a pod with this spec does not start. Pure."""
    volumes = pod.get("volumes", ())
    projected = [source for volume in volumes for source in volume.get("projected", {}).get("sources", ())]
    found: list[Source] = []
    for volume in (*volumes, *projected):
        for kind, source in (("Secret", volume.get("secret")), ("ConfigMap", volume.get("configMap"))):
            if source and not source.get("optional"):
                keys = ["", *(item["key"] for item in source.get("items", ()))]
                found += (Source(kind, source.get("secretName") or source["name"], key) for key in keys)
    return [*dict.fromkeys(found)]


def read_surroundings(kubectl: Kubectl, servers: Object, running: Object) -> Surroundings:
    """Ask Kubernetes about the pods of the StatefulSet `servers`, which replaces the one that is `running`."""
    namespace = servers["metadata"]["namespace"]
    questions: dict[str, Callable[[], Any]] = {
        "the servers' pods and claims": lambda: read_members(kubectl, servers),
        "quotas": lambda: kubectl.objects(namespace, "resourcequotas"),
        "nodes": lambda: nodes_in(kubectl.objects("", "nodes")),
        "the Secrets that servers mount": lambda: _missing(kubectl, servers),
        "admission policies": lambda: _dry_run(kubectl, servers),
    }
    with ThreadPoolExecutor(len(questions)) as pool:
        answers: dict[str, Any] = dict(zip(questions, pool.map(answer, questions.values()), strict=True))
    own, quotas, nodes, missing, tried = map(_known, answers.values())
    volumes = answers["the servers' volumes"] = answer(read_volumes, kubectl, own)
    trial, old_pods, neighbours = tried or Trial(), _old_pods(servers, own), list[Object]()
    if old_pods and not trial.pod:
        trial = replace(trial, pod=expected_pod(servers, running, old_pods[0]))
    new = trial.pod
    # The list of all pods may be long.
    if any(grows(old, new) for old in old_pods) or (nodes and any(without_node(old_pods, new, {}, nodes, ()))):
        neighbours = answers["free room on the nodes"] = answer(kubectl.objects, "", "pods", "-A", _RUNNING)
    objects = [*own, *quotas, *_known(volumes)]
    return Surroundings(objects, nodes, _known(neighbours), missing, trial, not_checked(answers))


def read_members(kubectl: Kubectl, servers: Object) -> list[Object]:
    """Return the servers' pods and claims. Ask by name, because somebody may have removed their labels."""
    names = [each for pod, claim in claim_names(servers).items() for each in (f"pod/{pod}", f"pvc/{claim}")]
    return kubectl.objects(servers["metadata"]["namespace"], *names, "--ignore-not-found") if names else []


def read_volumes(kubectl: Kubectl, objects: Sequence[Object]) -> list[Object]:
    """Return the PersistentVolumes of the claims among the objects."""
    names = [
        *filter(None, (each["spec"].get("volumeName") for each in by_name(objects, "PersistentVolumeClaim").values()))
    ]
    return kubectl.objects("", "persistentvolumes", *names, "--ignore-not-found") if names else []


def _known(found: Any) -> Any:
    return () if isinstance(found, KubectlError) else found


def _old_pods(servers: Object, objects: Sequence[Object]) -> list[Object]:
    """Return the pods that a rolling update replaces, in its order."""
    pods = by_name(objects, "Pod")
    return [pods[name] for name in reversed(claim_names(servers)) if name in pods]


def expected_pod(servers: Object, running: Object, old: Object) -> Object:
    """Return the new pod without a dry run: its template, with what admission has added to an `old` pod. Pure."""
    spec, before = (each["spec"]["template"]["spec"] for each in (servers, running))
    declared, earlier, had = ({one["name"]: one for one in each["containers"]} for each in (spec, before, old["spec"]))

    def resources(name: str, kind: str) -> dict[str, str]:
        new, last, actual = (each.get(name, {}).get("resources", {}).get(kind, {}) for each in (declared, earlier, had))
        return {key: amount for key, amount in actual.items() if key not in last} | new

    containers = [
        {"name": name, "resources": {kind: resources(name, kind) for kind in ("requests", "limits")}}
        for name in {*declared, *(had.keys() - earlier.keys())}
    ]
    tolerations = [each for each in old["spec"].get("tolerations", ()) if each not in before.get("tolerations", ())]
    same_class = spec.get("priorityClassName") == before.get("priorityClassName")
    kept = ("initContainers", "overhead", *(("priority", "preemptionPolicy") if same_class else ()))
    added = {key: old["spec"][key] for key in kept if key in old["spec"]}
    return {
        "spec": {**added, **spec, "containers": containers, "tolerations": spec.get("tolerations", []) + tolerations}
    }


def _missing(kubectl: Kubectl, servers: Object) -> list[Source]:
    """Return the sources that do not exist. A key counts only if its object does."""
    needed = sources(servers["spec"]["template"]["spec"])
    names = sorted({f"{each.kind}/{each.name}" for each in needed})
    found = {
        Source(each["kind"], each["metadata"]["name"], key)
        for each in kubectl.objects(servers["metadata"]["namespace"], *names, "--ignore-not-found")
        for key in ("", *each.get("data", ()), *each.get("binaryData", ()))
    }
    return [each for each in needed if each not in found and (not each.key or each._replace(key="") in found)]


def _dry_run(kubectl: Kubectl, servers: Object) -> Trial:
    """Let admission judge a pod like those of the StatefulSet."""
    metadata, template = servers["metadata"], servers["spec"]["template"]
    owner = {"apiVersion": "apps/v1", "kind": "StatefulSet", "name": metadata["name"], "uid": metadata["uid"]}
    data = {
        "name": servers["spec"]["volumeClaimTemplates"][0]["metadata"]["name"],
        "persistentVolumeClaim": {"claimName": next(iter(claim_names(servers).values()), "none")},
    }
    pod = {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {
            **template["metadata"],
            "generateName": f"{metadata['name']}-",
            "ownerReferences": [{**owner, "controller": True}],
        },
        "spec": {**template["spec"], "volumes": [*template["spec"]["volumes"], data]},
    }
    trial = _create(kubectl, metadata["namespace"], pod)
    if not trial.refusal or _FULL_QUOTA in trial.refusal:
        return trial
    # Only the controller's own request decides. Most users may not make it, and a proxy such as Teleport refuses it in
    # its own words. So first ask a question that admission does not see.
    try:
        kubectl.run("--namespace", metadata["namespace"], "auth", "can-i", "create", "pods", _CONTROLLER)
        return _create(kubectl, metadata["namespace"], pod, _CONTROLLER)
    except KubectlError:
        return replace(trial, certain=False)


def _create(kubectl: Kubectl, namespace: str, pod: Object, *options: str) -> Trial:
    create = ("--namespace", namespace, "create", "--filename=-", "--dry-run=server", "--validate=false", *options)
    try:
        return Trial(kubectl.json(*create, stdin=json.dumps(pod).encode()))
    except KubectlError as error:
        said = " ".join(line for line in error.errors.splitlines() if not line.startswith("Warning:"))
        if not _REFUSED.search(said) or _NOT_ASKED.search(said):
            raise
        return Trial(refusal=said.rpartition('"STDIN": ')[2])
