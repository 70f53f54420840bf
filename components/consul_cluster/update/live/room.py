"""Whether the quotas and the nodes have room for the servers' new pods. Pure."""

import re
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from decimal import Decimal
from typing import Any, cast

from consul_cluster.basics.identity import HOSTNAME_LABEL, ZONE_LABEL
from consul_cluster.basics.kubectl import Object
from consul_cluster.resources.kubernetes.platform import Node
from consul_cluster.settings import quantity
from consul_cluster.update.live.findings import Finding

Amounts = dict[str, Decimal]

# The keys by which a volume's affinity names a node, unlike a zone or a location.
_NODE_NAME = "metadata.name"
_ONE_NODE = re.compile(r"(hostname|nodename|/node|^metadata\.name)$")

_TOO_LITTLE = "has too little free"

_REMEDY = "Make room or uncordon the node, or change serverResources, nodeSelector or tolerations"
_SPREAD_REMEDIES = {
    ZONE_LABEL: "Set zoneSpread to preferred",
    HOSTNAME_LABEL: "Set a nodeSelector that matches only the nodes with a server, or add a node that can take it",
}


def amounts(pod: Object, kind: str = "requests") -> Amounts:
    """Return the `requests` or the `limits` of a pod, by resource."""
    starters = pod["spec"].get("initContainers", ())
    lasting = (*pod["spec"]["containers"], *(each for each in starters if each.get("restartPolicy") == "Always"))
    total = cast("Amounts", Counter())
    for container in lasting:
        for resource, amount in container.get("resources", {}).get(kind, {}).items():
            total[resource] += quantity(amount)
    for container in starters:
        for resource, amount in container.get("resources", {}).get(kind, {}).items():
            total[resource] = max(total[resource], quantity(amount))
    # As PodRequests and PodLimits in k8s.io/component-helpers.
    for resource, amount in pod["spec"].get("resources", {}).get(kind, {}).items():
        total[resource] = quantity(amount)
    for resource, amount in pod["spec"].get("overhead", {}).items():
        if kind == "requests" or resource in total:
            total[resource] += quantity(amount)
    return dict(total)


def grows(old: Object, new: Object) -> bool:
    """Return whether a new pod requests more of a resource than the old one."""
    before = amounts(old)
    return any(amount > before.get(resource, 0) for resource, amount in amounts(new).items())


def exceeded_quotas(quotas: Sequence[Object], old_pods: Sequence[Object], new: Object) -> Iterator[Finding]:
    """Yield each quota that would refuse a pod while pods like `new` replace the `old_pods` one at a time."""
    needed, freed = _charged(new), [*map(_charged, old_pods)]
    for quota in quotas:
        name, status = quota["metadata"]["name"], quota.get("status", {})
        for resource in sorted(needed.keys() & status.get("hard", {}).keys() & status.get("used", {}).keys()):
            hard, used = status["hard"][resource], status["used"][resource]
            growth = [needed[resource] - each.get(resource, 0) for each in freed]
            if any(quantity(used) + sum(growth[: done + 1]) > quantity(hard) for done in range(len(growth))):
                yield Finding(
                    f"The quota {name} has no room for the servers' new pods: it allows {hard} of {resource}, and "
                    f"{used} are in use. Raise the quota, or lower serverResources"
                )


def _charged(pod: Object) -> Amounts:
    """Return what a pod counts in a quota, by the names that a quota may use."""
    requests = amounts(pod)
    prefixed = {f"{kind}.{name}": each for kind in ("requests", "limits") for name, each in amounts(pod, kind).items()}
    return {"pods": Decimal(1), "count/pods": Decimal(1), **requests, **prefixed}


def without_node(
    old_pods: Sequence[Object],
    new: Object,
    volumes: Mapping[str, Object],
    nodes: Sequence[Node],
    neighbours: Sequence[Object],
) -> Iterator[Finding]:
    """Yield each server for whose `new` pod no node has room. `neighbours` are other pods, as far as they are known.

    This is certain only if the server's volume is on one node, or in a zone that has too many servers. Otherwise an
    autoscaler may add a node.
    """
    staying = [each for each in neighbours if not _may_preempt(new, each)]
    placed = {each["metadata"]["uid"]: (each["spec"].get("nodeName"), each) for each in (*staying, *old_pods)}
    servers = [each["metadata"]["uid"] for each in old_pods]
    for old in old_pods:
        name, uid = old["metadata"]["name"], old["metadata"]["uid"]
        own, _ = placed.pop(uid)
        terms = volumes.get(name, {}).get("spec", {}).get("nodeAffinity", {}).get("required", {})
        terms = terms.get("nodeSelectorTerms", ())
        usable = [node for node in nodes if _matches(node, terms)]
        crowded = _crowded(new, nodes, [placed[each][0] for each in servers if each in placed])
        reasons = {
            node.name: _refusal(node, new, [pod for place, pod in placed.values() if place == node.name])
            or crowded.get(node.name, "")
            for node in sorted(usable, key=lambda node: node.name != own)
        }
        chosen = next((node for node, reason in reasons.items() if not reason), None)
        placed[uid] = chosen or own, new
        if chosen is None:
            local = any(_ONE_NODE.search(each["key"]) for term in terms for each in _requirements(term))
            reason = next(iter(reasons.values()), "the node of its volume does not exist")
            zonal = bool(terms and reasons) and all(each.endswith(ZONE_LABEL) for each in reasons.values())
            others = "No other node has room, unless an autoscaler adds one"
            if local or zonal:
                others = f"Its volume is {'on that node' if local else 'in that zone'}"
            way = _SPREAD_REMEDIES.get(reason.rpartition(" ")[2], _REMEDY)
            # Only admission knows the priority of a new class, with which the pod may preempt others.
            unknown = "priorityClassName" in new["spec"] and "priority" not in new["spec"] and _TOO_LITTLE in reason
            yield Finding(
                f"No node would take a new pod of the server {name}: {reason}. {others}. {way}",
                certain=(local or zonal) and not unknown,
                server=name,
            )


def _crowded(pod: Object, nodes: Sequence[Node], server_nodes: Sequence[str]) -> dict[str, str]:
    """Return, by node, why the pod's required spread rules it out. `server_nodes` has the node of each other server.

    The scheduler also counts the nodes and zones that the pod's volume cannot reach (kubernetes#116629).
    """
    spec, found = pod["spec"], dict[str, str]()
    eligible = [node for node in nodes if not node.refusal(spec.get("nodeSelector", {}), spec.get("tolerations", ()))]
    for constraint in spec.get("topologySpreadConstraints", ()):
        if constraint.get("whenUnsatisfiable") == "ScheduleAnyway":
            continue
        key = constraint["topologyKey"]
        domains = {node.name: node.labels[key] for node in eligible if key in node.labels}
        counts = {domain: sum(domains.get(name) == domain for name in server_nodes) for domain in domains.values()}
        fewest = min(counts.values()) if len(counts) >= constraint.get("minDomains", 1) else 0
        for node in eligible:
            if node.name not in domains:
                found[node.name] = f"{node.name} lacks the label {key}"
            elif counts[domains[node.name]] - fewest >= constraint.get("maxSkew", 1):
                found[node.name] = f"on {node.name}, it would break the servers' even spread over {key}"
    return found


def _may_preempt(pod: Object, other: Object) -> bool:
    preempts = pod["spec"].get("preemptionPolicy") != "Never"
    return preempts and other["spec"].get("priority", 0) < pod["spec"].get("priority", 0)


def _requirements(term: Mapping[str, Any]) -> list[Mapping[str, Any]]:
    """Return the requirements of a volume's affinity with the operator In. No other one rules a node out here."""
    found = (*term.get("matchExpressions", ()), *term.get("matchFields", ()))
    return [each for each in found if each["operator"] == "In"]


def _matches(node: Node, terms: Sequence[Mapping[str, Any]]) -> bool:
    labels = {**node.labels, _NODE_NAME: node.name}
    matching = (all(labels.get(each["key"]) in each["values"] for each in _requirements(term)) for term in terms)
    return not terms or any(matching)


def _refusal(node: Node, pod: Object, others: Sequence[Object]) -> str:
    """Return why a node with the pods `others` would not take a pod; an empty string if it would."""
    if reason := node.refusal(pod["spec"].get("nodeSelector", {}), pod["spec"].get("tolerations", ())):
        return reason
    used = [*map(amounts, others)]
    for resource, amount in amounts(pod).items():
        if resource in node.allocatable:
            free = quantity(node.allocatable[resource]) - sum(each.get(resource, 0) for each in used)
            if amount > free:
                return f"{node.name} {_TOO_LITTLE} {resource}"
    return ""
