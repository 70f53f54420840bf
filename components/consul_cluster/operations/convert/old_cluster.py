"""Find the objects of the Consul cluster that the stack replaces: its agents, and what exists only for them."""

import re
from collections.abc import Iterator

from consul_cluster.operations.convert.agent_config import agent_config, is_agent
from consul_cluster.operations.convert.chart_pods import CHART_GROUP
from consul_cluster.operations.convert.documents import Document
from consul_cluster.operations.convert.gateway_objects import GATEWAY_GROUP
from consul_cluster.operations.convert.inventory import Inventory, pod_of
from consul_cluster.operations.convert.trees import Tree, flag_at, leaves, list_at, map_at, text_at

# The kind of object that a key names, by the end of its path.
_USED_KINDS = {
    "ConfigMap": r"configMap(Ref|KeyRef)?\.name",
    "Secret": r"secretName|secret(Ref|KeyRef)?\.name",
    "PersistentVolumeClaim": "claimName",
    "ServiceAccount": "serviceAccount(Name)?",
}
_USED = re.compile("|".join(f"(?P<{kind}>(?:{keys})$)" for kind, keys in _USED_KINDS.items()))

# The longest chain is a workload, its ServiceAccount, a RoleBinding, and its Role.
_MOST_STEPS = 3


def agent_of(document: Document) -> Tree:
    """Return the container of a workload that runs a Consul agent; empty if there is none."""
    return next(filter(is_agent, map(map_at, list_at(pod_of(document.data), "spec", "containers"))), Tree())


def is_of_chart(document: Document) -> bool:
    """Return whether HashiCorp's or Bitnami's chart has rendered an object."""
    labels = map_at(document.data, "metadata", "labels")
    chart = text_at(labels, "helm.sh/chart") or text_at(labels, "chart")
    rendered = re.search(r"^# Source: (\S+/)?consul/templates/", document.text, re.MULTILINE)
    defines = document.kind == "CustomResourceDefinition" and document.name.endswith(CHART_GROUP)
    # A parent chart with the same name may have rules and routes.
    is_rule = document.group.endswith((CHART_GROUP, GATEWAY_GROUP))
    return bool(re.fullmatch(r"consul-(helm|\d.*)", chart) or rendered or defines) and not is_rule


def old_cluster(inventory: Inventory) -> set[Document]:
    """Return the old cluster's objects."""
    own = {each for each in inventory.objects if is_of_chart(each) or _runs_consul(each, inventory)}
    if not own:
        return own
    used = {each: {*_used(each, inventory)} for each in inventory.objects}
    served = {each: {*_served(each, inventory)} for each in inventory.objects}
    for _ in range(_MOST_STEPS):
        shared = {found for each in used.keys() - own for found in used[each]}
        own |= {found for each in own for found in used[each] if found and found not in shared}
        own |= {each for each, found in served.items() if found and found <= own}
    return own | {*_volumes(own, inventory)}


def _runs_consul(document: Document, inventory: Inventory) -> bool:
    """Return whether a workload exists to run agents. An application may have one as a sidecar."""
    if not (agent := agent_of(document)):
        return False
    containers = list_at(pod_of(document.data), "spec", "containers")
    named = agent == containers[0] and "consul" in document.name
    return len(containers) == 1 or named or flag_at(agent_config(document, agent, inventory), "server")


def _used(document: Document, inventory: Inventory) -> Iterator[Document | None]:
    """Yield the objects that an object needs."""
    for keys, value in leaves(map_at(document.data, "spec"), in_lists=True):
        if found := _USED.search(".".join(keys[-2:])):
            yield inventory.find(found.lastgroup or "", text_at(value), document.namespace)
    if role := map_at(document.data, "roleRef"):
        kind = text_at(role, "kind")
        yield inventory.find(kind, text_at(role, "name"), document.namespace if kind == "Role" else "")


def _served(document: Document, inventory: Inventory) -> Iterator[Document | None]:
    """Yield the objects for whose sake an object exists; None for one that the files do not have."""
    spec, namespace = map_at(document.data, "spec"), document.namespace
    if document.is_service:
        yield from inventory.selected(namespace, map_at(spec, "selector"))
    elif document.kind in ("PodDisruptionBudget", "NetworkPolicy", "PodMonitor"):
        yield from inventory.selected(namespace, map_at(spec.get("selector") or spec.get("podSelector"), "matchLabels"))
    elif document.kind == "Ingress":
        for keys, name in leaves(spec, in_lists=True):
            if keys[-2:] == ("service", "name") or keys[-1:] == ("serviceName",):
                yield inventory.find("Service", text_at(name), namespace)
    for each in list_at(document.data, "subjects"):
        yield inventory.find(text_at(each, "kind"), text_at(each, "name"), text_at(each, "namespace") or namespace)


def _volumes(own: set[Document], inventory: Inventory) -> Iterator[Document]:
    """Yield the claims of the agents, and the volumes that are reserved for one, or are named after one or Consul."""
    names = [re.escape(each.name) for each in own if each.kind == "PersistentVolumeClaim"]
    for each in own:
        claims = (text_at(claim, "metadata", "name") for claim in list_at(each.data, "spec", "volumeClaimTemplates"))
        names += [re.escape(f"{claim}-{each.name}-") + r"\d+" for claim in claims]
    for each in inventory.objects if names else ():
        claim = text_at(each.data, "spec", "claimRef", "name")
        named = each.kind == "PersistentVolume" and not claim and "consul" in each.name
        if named or (each.kind.startswith("PersistentVolume") and re.fullmatch("|".join(names), claim or each.name)):
            yield each
