"""Which pods the chart puts into its mesh, and under which names and ports."""

import re
from collections.abc import Sequence
from dataclasses import dataclass

from consul_cluster.addons.catalog.annotation_rules import CHART_INJECT, MESH
from consul_cluster.operations.convert.documents import Document
from consul_cluster.operations.convert.trees import Tree, flag_at, list_at, map_at, text_at

CHART_GROUP = "consul.hashicorp.com"
CHART = f"{CHART_GROUP}/"


@dataclass(frozen=True)
class MeshPod:
    """The pods of a workload in the mesh. With several ports, the chart has a service for each."""

    document: Document
    names: list[str]
    ports: list[str]
    services: list[Document]
    transparent: bool


def pod_of(data: Tree) -> Tree:
    """Return an object's pod template, or the pod itself; empty for other objects."""
    found = map_at(data, "spec", "jobTemplate", "spec", "template") or map_at(data, "spec", "template")
    return data if data.get("kind") == "Pod" else found if map_at(found, "spec") else {}


def account_of(pod: Tree) -> str:
    """Return the name of a pod's ServiceAccount."""
    return text_at(pod, "spec", "serviceAccountName") or text_at(pod, "spec", "serviceAccount") or "default"


def items_of(annotations: Tree, name: str) -> list[str]:
    """Return the items of one of the chart's annotations. A backslash escapes a comma."""
    items = re.split(r"(?<!\\),", text_at(annotations, CHART + name))
    return [item.strip().replace("\\,", ",") for item in items if item.strip()]


def port_number(pod: Tree, port: str) -> str:
    """Return the number of a port that may be given by its name; empty if there is no such port."""
    declared = (each for container in list_at(pod, "spec", "containers") for each in list_at(container, "ports"))
    port = next((text_at(each, "containerPort") for each in declared if port and text_at(each, "name") == port), port)
    return port if re.fullmatch("[1-9][0-9]{0,4}", port) and int(port) < 2**16 else ""


def covers(section: Tree, namespace: str) -> bool:
    """Return whether the values `connectInject` or `syncCatalog` apply to a namespace."""
    allowed = list_at(section, "k8sAllowNamespaces") if "k8sAllowNamespaces" in section else ["*"]
    denied = ["kube-system", "kube-public", *list_at(section, "k8sDenyNamespaces")]
    return ("*" in allowed or namespace in allowed) and namespace not in denied


def namespace_labels(objects: Sequence[Document], name: str) -> Tree:
    """Return the labels of a namespace, if the files have it."""
    found = (each.data for each in objects if each.kind == "Namespace" and each.name == name)
    return map_at(next(found, None), "metadata", "labels")


def mesh_pod(document: Document, objects: Sequence[Document], values: Tree) -> MeshPod | None:
    """Return what an object's pods are in the mesh; None if they are outside."""
    pod, inject = pod_of(document.data), map_at(values, "connectInject")
    annotations, account = map_at(pod, "metadata", "annotations"), account_of(pod)
    by_default = flag_at(inject, "default") and flag_at(inject, "enabled", default=True)
    joins = flag_at(annotations, CHART_INJECT, default=by_default) and covers(inject, document.namespace)
    if not map_at(pod, "spec") or not (text_at(annotations, MESH) != "false" if MESH in annotations else joins):
        return None
    services = sorted(
        (each for each in objects if each.kind == "Service" and _selects(each, document)),
        key=lambda each: (each.name != account, text_at(each.data, "spec", "clusterIP") == "None", len(each.name)),
    )
    if MESH in annotations:
        return MeshPod(document, [account], [], services, transparent=False)
    names = (
        items_of(annotations, "connect-service")
        or items_of(annotations, "kubernetes-service")
        or [each.name for each in services[:1]]
        or [document.name if account == "default" else account]
    )
    ports = items_of(annotations, "connect-service-port") or _default_port(pod, services)
    transparent = flag_at(inject, "transparentProxy", "defaultEnabled", default=True)
    for overrides in (namespace_labels(objects, document.namespace), annotations):
        transparent = flag_at(overrides, f"{CHART}transparent-proxy", default=transparent)
    return MeshPod(document, names, [port_number(pod, port) for port in ports], services, transparent)


def _selects(service: Document, workload: Document) -> bool:
    selector, labels = map_at(service.data, "spec", "selector"), map_at(pod_of(workload.data), "metadata", "labels")
    ignored = flag_at(service.data, "metadata", "labels", f"{CHART}service-ignore")
    matches = bool(selector) and all(labels.get(key) == value for key, value in selector.items())
    return matches and service.namespace == workload.namespace and not ignored


def target_ports(service: Document) -> list[str]:
    """Return the pods' ports to which a Service leads."""
    return [text_at(port, "targetPort") or text_at(port, "port") for port in list_at(service.data, "spec", "ports")]


def _default_port(pod: Tree, services: Sequence[Document]) -> list[str]:
    containers = list_at(pod, "spec", "containers")[:1]
    declared = [text_at(port, "containerPort") for each in containers for port in list_at(each, "ports")]
    return [*declared, *(port for each in services for port in target_ports(each))][:1]
