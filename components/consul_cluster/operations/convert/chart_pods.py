"""Which pods the chart puts into its mesh, and under which names and ports."""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from consul_cluster.addons.catalog.annotation_rules import CHART_INJECT, MESH, PORT
from consul_cluster.operations.convert.documents import Document
from consul_cluster.operations.convert.inventory import Inventory, pod_of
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

    @property
    def annotations(self) -> Tree:
        """Return the pods' annotations, as the files have them."""
        return map_at(pod_of(self.document.data), "metadata", "annotations")

    @property
    def upstreams(self) -> list[str]:
        """Return the names of the services that the pods list."""
        return [re.split("[.: ]", item)[0] for item in items_of(self.annotations, "connect-service-upstreams")]


class Mesh:
    """The pods of the mesh: by their workload, by each of their names in Consul, and by their Services."""

    def __init__(self, inventory: Inventory, values: Tree) -> None:
        self.pods = [pod for each in inventory.objects if (pod := _mesh_pod(each, inventory, values))]
        self.by_workload = {pod.document: pod for pod in self.pods}
        self.by_service = {(each.namespace, each.name): pod for pod in self.pods for each in pod.services}
        self.by_name: dict[str, list[MeshPod]] = {}
        for pod in self.pods:
            for name in dict.fromkeys(pod.names):
                self.by_name.setdefault(name, []).append(pod)
        self.upstreams = {name for pod in self.pods for name in pod.upstreams}
        self.has_transparent = any(pod.transparent for pod in self.pods)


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


def _mesh_pod(document: Document, inventory: Inventory, values: Tree) -> MeshPod | None:
    """Return what an object's pods are in the mesh; None if they are outside."""
    pod, inject = pod_of(document.data), map_at(values, "connectInject")
    annotations, account = map_at(pod, "metadata", "annotations"), account_of(pod)
    by_default = flag_at(inject, "default") and flag_at(inject, "enabled", default=True)
    joins = flag_at(annotations, CHART_INJECT, default=by_default) and covers(inject, document.namespace)
    if not map_at(pod, "spec") or not (text_at(annotations, MESH) != "false" if MESH in annotations else joins):
        return None
    services = sorted(
        (
            each
            for each in inventory.services(document)
            if not flag_at(each.data, "metadata", "labels", f"{CHART}service-ignore")
        ),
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
    written = [item.rpartition("=")[2].strip() for item in text_at(annotations, PORT).split(",") if item]
    ports = written or items_of(annotations, "connect-service-port") or [*_served_ports(pod, services)][:1]
    transparent = flag_at(inject, "transparentProxy", "defaultEnabled", default=True)
    for overrides in (inventory.namespace_labels(document.namespace), annotations):
        transparent = flag_at(overrides, f"{CHART}transparent-proxy", default=transparent)
    return MeshPod(document, names, [port_number(pod, port) for port in ports], services, transparent)


def target_ports(service: Document) -> list[str]:
    """Return the pods' ports to which a Service leads."""
    return [text_at(port, "targetPort") or text_at(port, "port") for port in list_at(service.data, "spec", "ports")]


def _served_ports(pod: Tree, services: Sequence[Document]) -> Iterator[str]:
    """Yield the ports on which a pod is known to listen, beginning with the chart's choice.

    A Service alone proves nothing: the chart needs one even for a pod with only outbound traffic.
    """
    containers = list_at(pod, "spec", "containers")
    declared = [[text_at(port, "containerPort") for port in list_at(each, "ports")] for each in containers]
    yield from declared[0] if declared else ()
    probes = (map_at(each, f"{name}Probe") for each in containers for name in ("readiness", "liveness", "startup"))
    probed = (text_at(probe, kind, "port") for probe in probes for kind in ("httpGet", "tcpSocket", "grpc"))
    known = {*probed, *(port for ports in declared for port in ports)} - {""}
    yield from (port for each in services for port in target_ports(each) if port_number(pod, port) in known)
