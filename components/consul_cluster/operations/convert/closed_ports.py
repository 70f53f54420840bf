"""The ways in which a pod is reached without Envoy. The stack's NetworkPolicy closes them when it joins the mesh."""

import re
from collections.abc import Collection, Iterator, Mapping, Sequence

from consul_cluster.addons.catalog.annotation_rules import OPEN_PORTS, PORT, UPSTREAMS
from consul_cluster.addons.mesh.names import STATUS_PORT
from consul_cluster.operations.convert.chart_pods import (
    CHART,
    Mesh,
    MeshPod,
    declared_ports,
    is_headless,
    is_tcp,
    items_of,
    target_ports,
)
from consul_cluster.operations.convert.documents import Document
from consul_cluster.operations.convert.inventory import Inventory, pod_of
from consul_cluster.operations.convert.leftovers import hosts_in
from consul_cluster.operations.convert.outcomes import Note
from consul_cluster.operations.convert.trees import Tree, flag_at, leaves, list_at, map_at, text_at

# Where an Ingress, a route of OpenShift, the Gateway API, Traefik, Contour or Istio, or a webhook names its Service.
_BACKEND = re.compile(r"\.((service|to|(backendRefs|\w*Backends|services)\.\d+)\.name|serviceName|destination\.host)$")

_CLOSED = f"only callers in the mesh reach the pod: to open a port to anybody, list it in {OPEN_PORTS}"
_SCRAPED = f"the port is closed: scrape Envoy's metrics at {STATUS_PORT}, or list the application's in {OPEN_PORTS}"
_SECOND_PORT = (
    f"remove the other ports from this Service. Add each to {PORT} and to its callers' upstreams, or open it and give "
    "it a Service of its own (docs/how-to/addons/ports.md)"
)


def closed_ports(
    printed: Sequence[Document], inventory: Inventory, mesh: Mesh, transparent: Collection[Document]
) -> Iterator[Note]:
    """Yield a to do for each object that needs a closed port. `transparent` has the callers whose proxy avoids it."""
    # For each Service: each name and number of its closed ports, and "" for any of them.
    closed: dict[tuple[str, str], set[str]] = {}
    for pod in mesh.joining:
        yield from _of_pod(pod, inventory.services(pod.document))
        for service in inventory.services(pod.document):
            yield from _of_service(service, pod, mesh)
            for port in filter(is_tcp, list_at(service.data, "spec", "ports")):
                if (number := pod.number(text_at(port, "targetPort") or text_at(port, "port"))) not in pod.open_ports:
                    names = ("", number, *(text_at(port, key) for key in ("name", "port", "targetPort")))
                    closed.setdefault((service.namespace, service.name), set()).update(names)
    # The chart's transparent proxy closes its pod too.
    plain = {key for key in closed if key not in mesh.by_service or not mesh.by_service[key].transparent}
    for document in printed:
        if document.kind in ("ServiceMonitor", "PodMonitor"):
            yield from _of_monitor(document, inventory, mesh, closed)
        elif not pod_of(document.data) and document.kind not in ("ConfigMap", "Secret", "Service"):
            yield from _of_route(document, closed)
        elif plain and document not in transparent:
            yield from _of_caller(document, inventory, plain)


def _of_pod(pod: MeshPod, services: Sequence[Document]) -> Iterator[Note]:
    """Yield which connections to a pod's own address do not arrive."""
    source, template = pod.document.source, pod_of(pod.document.data)
    if not pod.transparent:
        yield Note(source, "", _CLOSED, needs_action=False)
    for name in ("transparent-proxy-exclude-inbound-ports", "service-metrics-port"):
        if {*map(pod.number, items_of(pod.annotations, name))} - {*pod.open_ports}:
            yield Note(source, CHART + name, _CLOSED)
    for port in filter(is_tcp, declared_ports(template)):
        if port.get("hostPort") and text_at(port, "containerPort") not in pod.open_ports:
            yield Note(source, f"hostPort {text_at(port, 'hostPort')}", _CLOSED)
    owners = [(each, each.data, list_at(each.data, "spec", "ports")) for each in services]
    for owner, data, ports in [(pod.document, template, declared_ports(template)), *owners]:
        if not all(map(is_tcp, ports)):
            text = "the pod's UDP and SCTP ports are closed: allow them in a NetworkPolicy of your own"
            yield Note(owner.source, "ports", text)
        annotations = map_at(data, "metadata", "annotations")
        # Without a port, Prometheus tries all of them.
        scraped = [*filter(None, [text_at(annotations, "prometheus.io/port")])]
        is_open = {*(scraped or pod.open_ports)} & {str(STATUS_PORT), *pod.open_ports}
        if flag_at(annotations, "prometheus.io/scrape", default=bool(scraped)) and not is_open:
            yield Note(owner.source, "prometheus.io/port", _SCRAPED)


def _of_service(service: Document, pod: MeshPod, mesh: Mesh) -> Iterator[Note]:
    """Yield which connections to the ports of a Service do not arrive."""
    source, spec, targets = service.source, map_at(service.data, "spec"), {*map(pod.number, target_ports(service))}
    closed = targets - {*pod.open_ports}
    if closed and text_at(spec, "type") in ("LoadBalancer", "NodePort"):
        yield Note(source, "spec.type", _CLOSED)
    if closed and spec.get("externalIPs"):
        yield Note(source, "spec.externalIPs", _CLOSED)
    if not pod.ports:
        return
    if closed - {*pod.ports}:
        yield Note(source, "spec.ports", f"a port is not in the mesh: {_SECOND_PORT}")
    elif targets & {*pod.ports} and targets != {pod.ports[0]} and not is_headless(service):
        text = f"a transparent proxy reaches only the pod's first port: {_SECOND_PORT}"
        yield Note(source, "spec.ports", text, needs_action=mesh.has_transparent)
    if closed and is_headless(service):
        text = f"connections to a headless Service bypass the mesh: list the service in its callers' {UPSTREAMS}"
        yield Note(source, "spec.clusterIP", text, needs_action=pod.names[0] not in mesh.upstreams)


def _of_route(document: Document, closed: Mapping[tuple[str, str], set[str]]) -> Iterator[Note]:
    texts = {".".join(keys): text_at(value) for keys, value in leaves(document.data, in_lists=True)}
    for path in filter(_BACKEND.search, texts):
        parent, (name, namespace, *_) = path.rpartition(".")[0], f"{texts[path]}.".split(".")
        places = [f"{parent}.{key}" for key in ("port", "port.number", "port.name", "servicePort")]
        port = next(filter(None, map(texts.get, (*places, "spec.port.targetPort"))), "")
        if port in closed.get((texts.get(f"{parent}.namespace") or namespace or document.namespace, name), ()):
            text = (
                f"this object routes to a closed port of {name}: list the port in {OPEN_PORTS}, use apiGateways, or "
                "put the controller into the mesh (docs/how-to/convert.md#closed-ports)"
            )
            yield Note(document.source, path, text)


def _of_monitor(
    monitor: Document, inventory: Inventory, mesh: Mesh, closed: Mapping[tuple[str, str], set[str]]
) -> Iterator[Note]:
    spec = map_at(monitor.data, "spec")
    selector, others = map_at(spec, "selector", "matchLabels"), map_at(spec, "namespaceSelector")

    def selects(namespace: str, data: Tree) -> bool:
        is_near = others.get("any") or namespace in (list_at(others, "matchNames") or [monitor.namespace])
        return bool(is_near) and selector.items() <= map_at(data, "metadata", "labels").items()

    for key in ("endpoints", "podMetricsEndpoints"):
        for index, endpoint in enumerate(list_at(spec, key)):
            port = text_at(endpoint, "port") or text_at(endpoint, "portNumber") or text_at(endpoint, "targetPort")
            if key == "endpoints":
                found = [
                    inventory.find("Service", name, place) for place, name in closed if port in closed[place, name]
                ]
            else:
                found = [
                    pod.document
                    for pod in mesh.joining
                    if pod.number(port) not in ("", str(STATUS_PORT), *pod.open_ports)
                ]
            if any(each and selects(each.namespace, pod_of(each.data) or each.data) for each in found):
                yield Note(monitor.source, f"spec.{key}.{index}", _SCRAPED)


def _of_caller(caller: Document, inventory: Inventory, plain: Collection[tuple[str, str]]) -> Iterator[Note]:
    """Yield the addresses of Services to which a caller without a transparent proxy connects directly."""
    listed = re.findall(r"(?<![\w.-])[\w-]+", text_at(pod_of(caller.data), "metadata", "annotations", UPSTREAMS))
    own = {(each.namespace, each.name) for each in inventory.services(caller)}
    for place, (namespace, name) in hosts_in(caller):
        if (namespace, name) in plain and (namespace, name) not in own and name not in listed:
            text = (
                f"without a transparent proxy, connections to the Service {name} reach a closed port: list it in the "
                f"caller's {UPSTREAMS}, or list the port in its {OPEN_PORTS} (docs/how-to/convert.md#closed-ports)"
            )
            yield Note(caller.source, place, text)
