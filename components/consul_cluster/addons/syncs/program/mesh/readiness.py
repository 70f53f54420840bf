"""The health that the instances of the mesh should have, and which of them are dead. Pure."""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from ..client import Json
from ..name_owners import Owners, may_use
from .pods import NODE_META, PodKey, Pods

# The types of checks, from scripts/registrations.jq. The third, `pod-readiness`, follows the pod alone.
OWN_CHECK = "pod-check"
"""The annotation consul-cluster/check replaces readiness. A ready pod has passed it: it is part of Envoy's probe."""
GROUP_CHECK = "pod-group"
"""Behind a load balancer, all mesh gateways share one address, and a peer's Envoy uses only the first instance."""

Answers = Mapping[PodKey, bool]
"""Whether the application is healthy, for the unready pods whose Envoy was asked."""


class Check(NamedTuple):
    """The check of an instance or of its proxy. The fields after `pod` have Consul's names."""

    pod: PodKey
    CheckID: str
    Name: str
    Type: str
    Notes: str
    ServiceID: str
    ServiceName: str
    Status: str
    ModifyIndex: int


class Catalog(NamedTuple):
    """The catalog, or a part of it: all checks of some services, and whether some nodes without checks exist."""

    checks: Sequence[Check]
    empty_nodes: Mapping[str, bool]


class Change(NamedTuple):
    """An operation of a transaction. `subject` is its service or its node. A deletion must wait for a grace period.

    With `follows_pod`, a change in the slices that list the pod is the cause. Others rely on what no slice has.
    """

    pod: PodKey
    subject: str
    operation: Json
    deletes: bool = False
    follows_pod: bool = False


def read_checks(found: Iterable[Json]) -> list[Check]:
    """Return the checks that the mesh sync keeps. Their notes are `NAMESPACE/POD ADDRESS`."""
    return [
        Check(
            PodKey(each["Node"], each["Notes"].partition("/")[0], each["ServiceID"].removesuffix("-sidecar-proxy")),
            *(each[field] for field in Check._fields[1:]),
        )
        for each in found
        if each["Type"].startswith("pod-") and "/" in each["Notes"]
    ]


def changes(catalog: Catalog, pods: Pods, answers: Answers, unknown: Collection[str], owners: Owners) -> list[Change]:
    """Return the changes in the order in which to make them. Instances in the namespaces `unknown` stay as they are."""
    used = {key.node for key in pods} if catalog.empty_nodes else set[str]()
    checks = [each for each in catalog.checks if each.pod.namespace not in unknown]
    nodes = catalog.empty_nodes.items()
    # Instances that become healthy come first, so that a service always has one.
    updates = sorted(_wrong_checks(checks, pods, answers, owners), key=lambda each: each[1])
    return [
        *(_create_node(node) for node, exists in nodes if node in used and not exists),
        *(_set_check(check, problem, pods) for check, problem in updates),
        *(_delete_instance(check) for check in checks if check.pod not in pods),
        *(_delete_node(node) for node, exists in nodes if exists and node not in used),
    ]


def _wrong_checks(checks: Sequence[Check], pods: Pods, answers: Answers, owners: Owners) -> Iterator[tuple[Check, str]]:
    """Yield each check whose status must change, with why its instance should get no traffic."""
    services = defaultdict[str, list[Check]](list)
    for check in checks:
        services[check.ServiceName].append(check)
    for service in services.values():
        awaits_successor = _awaits_successor(service, pods)
        for check in service:
            problem = _problem(check, pods, answers, awaits_successor=awaits_successor)
            if not may_use(check.pod.namespace, check.ServiceName.removesuffix("-sidecar-proxy"), owners):
                problem = "The name of the service is reserved for another namespace"
            if check.Status != _status(problem):
                yield check, problem


def _awaits_successor(service: Sequence[Check], pods: Pods) -> bool:
    """Return whether a service has an unready pod, and only stopping pods can serve.

    Kubernetes may report a stopping pod before its ready successor, if they are in different EndpointSlices.
    """
    known = [(check, pod) for check in service if (pod := pods.get(check.pod))]
    serves = any(pod.ready or (pod.unready and check.Status == "passing") for check, pod in known)
    return not serves and any(pod.unready for _, pod in known)


def _problem(check: Check, pods: Pods, answers: Answers, *, awaits_successor: bool) -> str:
    pod, passes = pods.get(check.pod), check.Status == "passing"
    if check.Type == GROUP_CHECK:
        own = _deployment(check.Notes.partition(" ")[0])
        ready = (f"{key.namespace}/{each.name}" for key, each in pods.items() if each.ready)
        return "" if own in map(_deployment, ready) else "No pod of the gateway is ready"
    if pod is None:
        return "Kubernetes lists no such pod with the label of the mesh"
    if pod.terminating:
        return "" if passes and pod.serving and awaits_successor else "The pod is stopping"
    return "" if pod.ready or (check.Type == OWN_CHECK and answers.get(check.pod, passes)) else "The pod is not ready"


def _deployment(pod: str) -> list[str]:
    return pod.split("-")[:-2]


def _status(problem: str) -> str:
    return "critical" if problem else "passing"


def _set_check(check: Check, problem: str, pods: Pods) -> Change:
    fields = {key: value for key, value in check._asdict().items() if key != "pod"}
    body = fields | {"Node": check.pod.node, "Status": _status(problem), "Output": problem}
    follows_pod = check.pod in pods and check.Type != GROUP_CHECK
    return Change(check.pod, check.ServiceName, {"Check": {"Verb": "cas", "Check": body}}, follows_pod=follows_pod)


def _delete_instance(check: Check) -> Change:
    body = {"Verb": "delete", "Node": check.pod.node, "Service": {"ID": check.ServiceID, "Service": check.ServiceName}}
    return Change(check.pod, check.ServiceName, {"Service": body}, deletes=True)


def _create_node(node: str) -> Change:
    body = {"Node": node, "Address": "127.0.0.1", "Meta": {"external-source": "kubernetes", **NODE_META}}
    return Change(PodKey(node), node, {"Node": {"Verb": "cas", "Node": body}})


def _delete_node(node: str) -> Change:
    return Change(PodKey(node), node, {"Node": {"Verb": "delete", "Node": {"Node": node}}}, deletes=True)


def pods_to_ask(pods: Pods, types: Mapping[PodKey, str], applications: Collection[str]) -> dict[PodKey, str]:
    """Return the addresses of the pods whose Envoy must be asked. `types` are those of the checks, as far as known.

    An unready pod in the namespaces `applications` is also asked before it has registered. Its registration starts no
    round, but its changed answer does.
    """
    return {
        key: pod.address
        for key, pod in pods.items()
        if pod.unready and (types[key] == OWN_CHECK if key in types else key.namespace in applications)
    }
