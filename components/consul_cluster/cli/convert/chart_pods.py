"""Which pods the chart puts into its mesh, and under which names and ports."""

import re
from dataclasses import dataclass
from functools import cached_property

from consul_cluster.addons.mesh.names import MESH_PORT, OPEN_PORT_NAMES, OUTBOUND_PORT, STATUS_PORT
from consul_cluster.addons.syncs.program.annotations import (
    CHART_INJECT,
    MESH,
    OPEN_PORTS,
    PORT,
    PORT_NUMBER,
    is_on,
    listed_ports,
    plain_items,
)
from consul_cluster.basics.image_references import tag_version
from consul_cluster.cli.convert.documents import Document
from consul_cluster.cli.convert.inventory import Inventory, containers_of, pod_of
from consul_cluster.cli.convert.trees import Tree, flag_at, list_at, map_at, text_at

CHART_GROUP = "consul.hashicorp.com"
GATEWAY_GROUP = "gateway.networking.k8s.io"
CHART = f"{CHART_GROUP}/"

# The versions of the images in chart 0.32, which added transparent proxies, and named services after Services.
_FIRST_WITH_SERVICES = {"image": (1, 10), "imageK8S": (0, 26)}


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
        names = (re.split("[.: ]", item)[0] for item in items_of(self.annotations, "connect-service-upstreams"))
        return [name for name in names if name != "prepared_query"]

    @property
    def envoy_ports(self) -> list[str]:
        """Return the ports on which the stack's Envoy listens."""
        return [str(MESH_PORT), str(STATUS_PORT), *([str(OUTBOUND_PORT)] if self.transparent else [])]

    @cached_property
    def open_ports(self) -> list[str]:
        """Return the ports that bypass Envoy after the conversion."""
        if OPEN_PORTS in self.annotations:
            return [self.number(port) or port for port in plain_items(text_at(self.annotations, OPEN_PORTS))]
        ports = [*map(self.number, items_of(self.annotations, "transparent-proxy-exclude-inbound-ports"))]
        # Metrics at the service's own port must not open a way around its intentions, nor a port that was closed.
        metrics = () if self.transparent else items_of(self.annotations, "service-metrics-port")
        ports += sorted({*map(self.number, metrics)} - {*self.ports})
        return [port for port in dict.fromkeys(ports) if port not in ("", *self.envoy_ports)][: len(OPEN_PORT_NAMES)]

    def number(self, port: str) -> str:
        """Return the number of a port that may be given by its name; empty if there is no such port."""
        return _port_number(pod_of(self.document.data), port)


class Mesh:
    """The pods of the mesh: by their workload, by each of their names in Consul, and by their Services."""

    def __init__(self, inventory: Inventory, values: Tree) -> None:
        # The key whose image shows a chart that names a service after its first container; empty for later charts.
        old = (key for key, first in _FIRST_WITH_SERVICES.items() if _is_old(text_at(values, "global", key), first))
        self.old_image = next((f"global.{key}" for key in old), "")
        found = (_mesh_pod(each, inventory, values, is_old=bool(self.old_image)) for each in inventory.objects)
        self.inventory, self.pods = inventory, [*filter(None, found)]
        self.joining = [pod for pod in self.pods if MESH not in pod.annotations]
        self.by_workload = {pod.document: pod for pod in self.pods}
        serving_last = sorted(self.pods, key=lambda pod: bool(pod.ports))
        self.by_service = {(each.namespace, each.name): pod for pod in serving_last for each in pod.services}
        self.by_name: dict[str, list[MeshPod]] = {}
        for pod in self.pods:
            for name in dict.fromkeys(pod.names):
                self.by_name.setdefault(name, []).append(pod)
        self.upstreams = {name for pod in self.pods for name in pod.upstreams}
        self.has_transparent = any(pod.transparent for pod in self.pods)


def _is_old(image: str, first: tuple[int, int]) -> bool:
    return bool(re.search(r"(^|/)consul(-enterprise|-k8s)?:", image)) and () < tag_version(image) < first


def account_of(pod: Tree) -> str:
    """Return the name of a pod's ServiceAccount."""
    return text_at(pod, "spec", "serviceAccountName") or text_at(pod, "spec", "serviceAccount") or "default"


def items_of(annotations: Tree, name: str) -> list[str]:
    """Return the items of one of the chart's annotations. A backslash escapes a comma."""
    items = re.split(r"(?<!\\),", text_at(annotations, CHART + name))
    return [item.strip().replace("\\,", ",") for item in items if item.strip()]


def declared_ports(pod: Tree) -> list[Tree]:
    """Return the ports of a pod's containers."""
    return [map_at(port) for container in containers_of(pod) for port in list_at(container, "ports")]


def known_ports(pod: Tree) -> set[str]:
    """Return the numbers of the ports that a pod's containers declare or probe."""
    probes = (map_at(each, key) for each in containers_of(pod) for key in each if key.endswith("Probe"))
    probed = {text_at(probe, kind, "port") for probe in probes for kind in ("httpGet", "tcpSocket", "grpc")}
    return {*probed, *(text_at(port, "containerPort") for port in declared_ports(pod))} - {""}


def _port_number(pod: Tree, port: str) -> str:
    named = (text_at(each, "containerPort") for each in declared_ports(pod) if port and text_at(each, "name") == port)
    port = next(named, port)
    return port if re.fullmatch(PORT_NUMBER, port) else ""


def covers(section: Tree, namespace: str) -> bool:
    """Return whether the values `connectInject` or `syncCatalog` apply to a namespace."""
    allowed = list_at(section, "k8sAllowNamespaces") if "k8sAllowNamespaces" in section else ["*"]
    denied = ["kube-system", "kube-public", *list_at(section, "k8sDenyNamespaces")]
    return ("*" in allowed or namespace in allowed) and namespace not in denied


def _mesh_pod(document: Document, inventory: Inventory, values: Tree, *, is_old: bool) -> MeshPod | None:
    """Return what an object's pods are in the mesh; None if they are outside."""
    pod, inject = pod_of(document.data), map_at(values, "connectInject")
    annotations, account = map_at(pod, "metadata", "annotations"), account_of(pod)
    by_default = flag_at(inject, "default") and flag_at(inject, "enabled", default=True)
    joins = flag_at(annotations, CHART_INJECT, default=by_default) and covers(inject, document.namespace)
    if not map_at(pod, "spec") or not (is_on(text_at(annotations, MESH)) if MESH in annotations else joins):
        return None
    ignored = ("metadata", "labels", f"{CHART}service-ignore")
    services = [each for each in inventory.services(document) if not flag_at(each.data, *ignored)]
    services.sort(key=lambda each: (each.name != account, each.is_headless, len(each.name)))
    if MESH in annotations:
        return MeshPod(document, [account], [], services, transparent=False)
    first = map_at(next(iter(list_at(pod, "spec", "containers")), None))
    implied = [text_at(first, "name")] if is_old else [each.name for each in services[:1]]
    names = items_of(annotations, "connect-service") or items_of(annotations, "kubernetes-service") or implied
    names = names or [document.name if account == "default" else account]
    # A Service alone proves nothing: the chart needs one even for a pod with only outbound traffic.
    served = [text_at(port, "containerPort") for port in list_at(first, "ports")]
    served += [port for each in services for port in target_ports(each) if _port_number(pod, port) in known_ports(pod)]
    ports = listed_ports(text_at(annotations, PORT)) or items_of(annotations, "connect-service-port") or served[:1]
    transparent = flag_at(inject, "transparentProxy", "defaultEnabled", default=not is_old)
    for overrides in (inventory.namespace_labels(document.namespace), annotations):
        transparent = flag_at(overrides, f"{CHART}transparent-proxy", default=transparent)
    return MeshPod(document, names, [_port_number(pod, port) for port in ports], services, transparent)


def target_ports(service: Document) -> list[str]:
    """Return the pods' TCP ports to which a Service routes."""
    ports = filter(is_tcp, list_at(service.data, "spec", "ports"))
    return [text_at(port, "targetPort") or text_at(port, "port") for port in ports]


def is_tcp(port: Tree) -> bool:
    """Return whether a port of a container or of a Service has the protocol TCP."""
    return text_at(port, "protocol") in ("", "TCP")
