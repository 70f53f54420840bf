"""The ways in which a pod is reached without Envoy. The stack's NetworkPolicy closes them when it joins the mesh."""

import re
from collections.abc import Collection, Iterator, Sequence

from consul_cluster.addons.mesh.names import STATUS_PORT
from consul_cluster.addons.syncs.program.annotations import OPEN_PORTS, PORT, UPSTREAMS, listed_upstreams
from consul_cluster.cli.convert.chart_pods import CHART, Mesh, MeshPod, declared_ports, is_tcp, items_of
from consul_cluster.cli.convert.documents import Document
from consul_cluster.cli.convert.inventory import Inventory, pod_of
from consul_cluster.cli.convert.leftovers import hosts_in
from consul_cluster.cli.convert.outcomes import Note
from consul_cluster.cli.convert.trees import Tree, flag_at, leaves, list_at, map_at, text_at

# Where an Ingress, a route of OpenShift, the Gateway API, Traefik, Contour or Istio, or a webhook names its Service.
_BACKEND = re.compile(r"\.((service|to|(backendRefs|\w*Backends|services)\.\d+)\.name|serviceName|destination\.host)$")

_MANUAL = "docs/how-to/convert.md#closed-ports"
_CLOSED = f"only callers in the mesh reach the pod: to open a port to anybody, list it in {OPEN_PORTS}"
_SCRAPED = f"the port is closed: scrape Envoy's metrics at {STATUS_PORT}, or list the application's in {OPEN_PORTS}"
_AS_BEFORE = "the chart's transparent proxy closes this port too, so only callers in the mesh reach it, as before"
_SECOND_PORT = f"remove the other ports from this Service, and add each to {PORT} and to its callers' upstreams"

# For each Service, by its namespace and name: the names and numbers of its closed ports, and "" for any of them.
_Closed = dict[tuple[str, str], set[str]]


def closed_ports(printed: list[Document], mesh: Mesh, transparent: set[Document]) -> Iterator[Note]:
    """Yield a to do for each object that needs a closed port. `transparent` has the callers whose proxy avoids it."""
    closed: _Closed = {}
    for pod in mesh.joining:
        yield from _of_pod(pod, mesh.inventory.services(pod.document))
        for service in mesh.inventory.services(pod.document):
            ports = [*filter(is_tcp, list_at(service.data, "spec", "ports"))]
            targets = [pod.number(text_at(port, "targetPort") or text_at(port, "port")) for port in ports]
            yield from _of_service(service, {*targets}, pod, mesh)
            for port, target in zip(ports, targets, strict=True):
                if target not in pod.open_ports:
                    names = ("", target, *(text_at(port, key) for key in ("name", "port", "targetPort")))
                    closed.setdefault((service.namespace, service.name), set()).update(names)
    # The chart's transparent proxy closes its pod too.
    plain = closed.keys() - {key for key, pod in mesh.by_service.items() if pod.transparent}
    for document in printed:
        if document.kind in ("ServiceMonitor", "PodMonitor"):
            yield from _of_monitor(document, mesh, closed)
        elif pod_of(document.data) or document.is_service:
            yield from () if document in transparent else _of_caller(document, mesh.inventory, plain)
        elif document.kind not in ("ConfigMap", "Secret"):
            yield from _of_route(document, closed, plain)


def _closed(pod: MeshPod | None, source: str, key: str, advice: str = _CLOSED) -> Note:
    """Return the note for a closed port. It advises to open only one that was open."""
    return Note(source, key, _AS_BEFORE, needs_action=False) if pod and pod.transparent else Note(source, key, advice)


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
            yield _closed(pod, source, f"hostPort {text_at(port, 'hostPort')}")
    owners = [(each, each.data, list_at(each.data, "spec", "ports")) for each in services]
    for owner, data, ports in [(pod.document, template, declared_ports(template)), *owners]:
        if not all(map(is_tcp, ports)):
            yield Note(owner.source, "ports", "UDP and SCTP ports are closed: allow them in a NetworkPolicy")
        annotations = map_at(data, "metadata", "annotations")
        port = text_at(annotations, "prometheus.io/port")
        # Without a port, Prometheus tries all of them.
        is_open = port in (str(STATUS_PORT), *pod.open_ports) if port else pod.open_ports
        if flag_at(annotations, "prometheus.io/scrape", default=bool(port)) and not is_open:
            yield _closed(pod, owner.source, "prometheus.io/port", _SCRAPED)


def _of_service(service: Document, targets: set[str], pod: MeshPod, mesh: Mesh) -> Iterator[Note]:
    """Yield which connections to the ports of a Service do not arrive."""
    source, spec, closed = service.source, map_at(service.data, "spec"), targets - {*pod.open_ports}
    if closed and text_at(spec, "type") in ("LoadBalancer", "NodePort"):
        yield _closed(pod, source, "spec.type")
    if closed and spec.get("externalIPs"):
        yield _closed(pod, source, "spec.externalIPs")
    if not pod.ports:
        return
    if closed - {*pod.ports}:
        yield Note(source, "spec.ports", f"a port is not in the mesh: {_SECOND_PORT}")
    elif targets & {*pod.ports} and targets != {pod.ports[0]} and not service.is_headless:
        text = f"a transparent proxy reaches only the pod's first port: {_SECOND_PORT}"
        yield Note(source, "spec.ports", text, needs_action=mesh.has_transparent)
    if closed and service.is_headless:
        text = f"connections to a headless Service bypass the mesh: list the service in its callers' {UPSTREAMS}"
        yield Note(source, "spec.clusterIP", text, needs_action=pod.names[0] not in mesh.upstreams)


def _of_route(document: Document, closed: _Closed, plain: Collection[tuple[str, str]]) -> Iterator[Note]:
    texts = {".".join(keys): text_at(value) for keys, value in leaves(document.data, in_lists=True)}
    for path in filter(_BACKEND.search, texts):
        parent, (name, namespace, *_) = path.rpartition(".")[0], f"{texts[path]}.".split(".")
        places = [f"{parent}.{key}" for key in ("port", "port.number", "port.name", "servicePort")]
        port = next(filter(None, map(texts.get, (*places, "spec.port.targetPort"))), "")
        service = texts.get(f"{parent}.namespace") or namespace or document.namespace, name
        if port in closed.get(service, ()):
            opening = f"list the port in {OPEN_PORTS}, " if service in plain else ""
            text = f"the route ends at a closed port of {name}: {opening}use apiGateways,"
            yield Note(document.source, path, f"{text} or put the controller into the mesh ({_MANUAL})")


def _of_monitor(monitor: Document, mesh: Mesh, closed: _Closed) -> Iterator[Note]:
    spec, of_pods = map_at(monitor.data, "spec"), monitor.kind == "PodMonitor"
    namespaces = list_at(spec, "namespaceSelector", "matchNames") or [monitor.namespace]
    endpoints = list_at(spec, "podMetricsEndpoints" if of_pods else "endpoints")
    ports = {text_at(each, key) for each in endpoints for key in ("port", "portNumber", "targetPort")} - {""}
    pods = (pod for pod in mesh.joining if {*map(pod.number, ports)} - {"", str(STATUS_PORT), *pod.open_ports})
    services = (mesh.inventory.find("Service", name, home) for (home, name), own in closed.items() if ports & own)
    for target in (pod.document for pod in pods) if of_pods else filter(None, services):
        labels = map_at(pod_of(target.data) or target.data, "metadata", "labels")
        is_near = target.namespace in namespaces or flag_at(spec, "namespaceSelector", "any")
        meets = all(_holds(rule, labels) for rule in list_at(spec, "selector", "matchExpressions"))
        if is_near and meets and map_at(spec, "selector", "matchLabels").items() <= labels.items():
            pod = mesh.by_workload.get(target) or mesh.by_service.get((target.namespace, target.name))
            yield _closed(pod, monitor.source, f"{target.kind}/{target.name}", _SCRAPED)


def _holds(rule: Tree, labels: Tree) -> bool:
    key, operator = text_at(rule, "key"), text_at(rule, "operator")
    return (key in labels and labels[key] in (list_at(rule, "values") or [labels[key]])) == ("Not" not in operator)


def _of_caller(caller: Document, inventory: Inventory, plain: Collection[tuple[str, str]]) -> Iterator[Note]:
    """Yield the addresses of Services to which a caller without a transparent proxy connects directly."""
    upstreams = listed_upstreams(text_at(pod_of(caller.data), "metadata", "annotations", UPSTREAMS))
    listed = {host.partition(".")[0] for host, _ in upstreams}
    own = {(each.namespace, each.name) for each in inventory.services(caller)}
    for document, place, (namespace, name) in hosts_in(caller, inventory):
        if (namespace, name) in plain and (namespace, name) not in own and name not in listed:
            text = f"{caller.name} connects to a closed port of the Service {name}: list that in its {UPSTREAMS},"
            yield Note(document.source, place, f"{text} or the port in {name}'s {OPEN_PORTS} ({_MANUAL})")
