"""This program's annotations for those of the chart. Each function yields annotations and notes."""

import json
import re
from collections.abc import Iterator, Sequence
from functools import cache

from consul_cluster.addons.catalog.annotation_rules import (
    ENVOY_RESOURCES,
    MESH,
    OPEN_PORTS,
    PORT,
    TRANSPARENT,
    UPSTREAMS,
)
from consul_cluster.addons.mesh.names import MESH_PORT, OPEN_PORT_NAMES, OUTBOUND_PORT, STATUS_PORT
from consul_cluster.addons.syncs.program.services.annotations import is_name, meta_pair
from consul_cluster.all_settings import Settings
from consul_cluster.operations.convert.chart_pods import CHART, Mesh, MeshPod, items_of, port_number, target_ports
from consul_cluster.operations.convert.copied_values import in_form_of
from consul_cluster.operations.convert.documents import Document
from consul_cluster.operations.convert.inventory import pod_of
from consul_cluster.operations.convert.outcomes import Note
from consul_cluster.operations.convert.stack_config import problems_with
from consul_cluster.operations.convert.trees import Tree, flag_at, leaves, map_at, merged, text_at
from consul_cluster.settings.kubernetes_syntax import LABEL
from consul_cluster.settings.quantities import quantity

Annotation = tuple[str, str]
"""A name without its prefix, and a value."""

OF_PODS = (
    "connect-inject|connect-service(-port|-upstreams|-tags)?|kubernetes-service|service-(tags|meta-.*|metrics-port)"
    "|transparent-proxy(-exclude-inbound-ports)?|sidecar-proxy-(cpu|memory)-(request|limit)"
)
OF_SERVICES = "service-(sync|name|port|tags|meta-.*)"
"""The names of the chart's annotations that this module reads."""

# For the others: a part of the name, the advice, and whether it needs action.
_ADVICE = (
    (
        "exclude-",
        "there are no outbound exclusions: check these calls against docs/how-to/addons/transparent-proxy.md",
        True,
    ),
    ("metrics|prometheus", f"metrics are not merged: scrape Envoy at port {STATUS_PORT}, and the application", True),
    ("protocol", "the protocol is a rule: move it to a ServiceDefaults, and convert again", True),
    (
        "consul-dns",
        "pods resolve Consul's names through Kubernetes' DNS: set clusterDns (docs/how-to/addons/dns.md)",
        False,
    ),
    ("consul-sidecar-(cpu|memory)", "the converted pods do not have this container of the chart", False),
    ("probe|lifecycle|failure-seconds|as-sidecar", "Envoy starts first and stops last, and probes bypass it", False),
    ("", "no annotation corresponds to it: do without it, or look for another way in docs/how-to/addons/mesh.md", True),
)

_ENVOY_PORTS = (str(MESH_PORT), str(STATUS_PORT), str(OUTBOUND_PORT))

_CLOSED = f"only callers in the mesh reach the pod: to open a port to anybody, list it in {OPEN_PORTS}"
_SECOND_PORT = (
    f"remove the other ports from this Service. Add each to {PORT} and to its callers' upstreams, or open it and give "
    "it a Service of its own (docs/how-to/addons/ports.md)"
)


def removal_note(document: Document, key: str, value: str, *, is_read: bool) -> Note:
    """Return the note for an annotation that is not converted. `is_read` says that the chart acts on its object."""
    name = key.removeprefix(CHART)
    if not is_read or value in ("", "false", "tcp") or re.fullmatch(f"{OF_PODS}|{OF_SERVICES}", name):
        return Note(document.source, key, "removed, because the key is off or has no effect here", needs_action=False)
    _, text, needs_action = next(row for row in _ADVICE if re.search(row[0], name))
    return Note(document.source, key, text, needs_action)


def service_annotations(service: Document) -> Iterator[Annotation | Note]:
    """Yield the annotations of a Service that the chart syncs."""
    old = map_at(service.data, "metadata", "annotations")
    written, port = text_at(old, f"{CHART}service-name"), text_at(old, f"{CHART}service-port")
    name = written.lower()
    if name and not is_name(name):
        text = "the name is not a DNS label, or would be read as a boolean: change it here and in all callers"
        yield Note(service.source, f"{CHART}service-name", text)
    elif name != written:
        yield Note(service.source, f"{CHART}service-name", "printed in lower case, because DNS ignores the case", False)
    yield "service", name if is_name(name) else "true"
    ports = leaves(map_at(service.data, "spec").get("ports"), in_lists=True)
    if port in (text_at(value) for keys, value in ports if keys[1:] in (("name",), ("port",))):
        yield "port", port
    elif port:
        yield Note(service.source, f"{CHART}service-port", "the Service has no such port: write one of its ports")
    if text_at(service.data, "spec", "type") == "LoadBalancer":
        yield "address", "load-balancer"
    yield from _tags_and_meta(service.source, old)


def pod_annotations(pod: MeshPod, mesh: Mesh, values: Tree) -> Iterator[Annotation | Note]:
    """Yield the annotations of a pod in the mesh."""
    old = pod.annotations
    yield from _ports(pod)
    yield from _open_ports(pod, old, mesh)
    yield from _tags_and_meta(pod.document.source, old)
    yield from _envoy_resources(pod.document.source, old, values)
    yield from _upstreams(pod, old, mesh)


def _ports(pod: MeshPod) -> Iterator[Annotation | Note]:
    source, ports = pod.document.source, [*dict.fromkeys(pod.ports)]
    if {"", *_ENVOY_PORTS} & {*ports}:
        text = f"the pod's port is unknown, or is one of Envoy's: write another number in {PORT}"
        yield Note(source, f"{CHART}connect-service-port", text)
    else:
        yield "port", ", ".join(f"port-{port}={port}" if ports[1:] else port for port in ports)
    if pod.names[1:]:
        text = (
            f"all ports are one service, {pod.names[0]}: check that its callers may use them all "
            "(docs/how-to/addons/ports.md)"
        )
        yield Note(source, f"{CHART}connect-service", text)


def _open_ports(pod: MeshPod, old: Tree, mesh: Mesh) -> Iterator[Annotation | Note]:
    template = pod_of(pod.document.data)
    opened = [port_number(template, item) or item for item in re.findall(r"[^\s,]+", text_at(old, OPEN_PORTS))]
    # Metrics at the service's own port must not open a way around its intentions.
    for name, kept_closed in (("transparent-proxy-exclude-inbound-ports", ()), ("service-metrics-port", pod.ports)):
        for port in (port_number(template, item) for item in items_of(old, name)):
            if port in opened:
                continue
            if port in ("", *_ENVOY_PORTS, *kept_closed) or len(opened) >= len(OPEN_PORT_NAMES) or OPEN_PORTS in old:
                yield Note(pod.document.source, CHART + name, _CLOSED)
            else:
                opened.append(port)
    yield "open-ports", ", ".join(opened)
    scraped = flag_at(old, "prometheus.io/scrape", default=True)
    if scraped and text_at(old, "prometheus.io/port") not in ("", str(STATUS_PORT), *opened):
        text = f"the port is closed: write {STATUS_PORT} for Envoy's metrics, or list the application's in {OPEN_PORTS}"
        yield Note(pod.document.source, "prometheus.io/port", text)
    if not pod.transparent:
        yield Note(pod.document.source, "", _CLOSED, needs_action=False)
    for service in pod.services:
        yield from _service_notes(service, pod, opened, mesh)


def _service_notes(service: Document, pod: MeshPod, opened: Sequence[str], mesh: Mesh) -> Iterator[Note]:
    """Yield which calls to the ports of a Service do not arrive."""
    source, spec = service.source, map_at(service.data, "spec")
    targets = {port_number(pod_of(pod.document.data), port) for port in target_ports(service)}
    closed, is_headless = targets - {*opened}, text_at(spec, "clusterIP") == "None"
    if closed and text_at(spec, "type") in ("LoadBalancer", "NodePort"):
        yield Note(source, "spec.type", _CLOSED)
    if closed and spec.get("externalIPs"):
        yield Note(source, "spec.externalIPs", _CLOSED)
    if not pod.ports:
        return
    if closed - {*pod.ports}:
        yield Note(source, "spec.ports", f"a port is not in the mesh: {_SECOND_PORT}")
    elif targets & {*pod.ports} and targets != {pod.ports[0]} and not is_headless:
        text = f"a transparent proxy reaches only the pod's first port: {_SECOND_PORT}"
        yield Note(source, "spec.ports", text, needs_action=mesh.has_transparent)
    if closed and is_headless:
        text = f"calls to a headless Service bypass the mesh: list the service in its callers' {UPSTREAMS}"
        yield Note(source, "spec.clusterIP", text, needs_action=pod.names[0] not in mesh.upstreams)


def _tags_and_meta(source: str, old: Tree) -> Iterator[Annotation | Note]:
    advice = "an item is a variable, or has a form that is refused: write it as in docs/how-to/addons/applications.md"
    items = [
        ("tags", CHART + name, tag) for name in ("service-tags", "connect-service-tags") for tag in items_of(old, name)
    ]
    meta = f"{CHART}service-meta-"
    items += [("meta", key, f"{key.removeprefix(meta)}={text_at(old, key)}") for key in old if key.startswith(meta)]
    for name, fits in (("tags", _is_tag), ("meta", _is_meta)):
        own = [(key, item) for each, key, item in items if each == name]
        yield from (Note(source, key, advice) for key, item in own if not fits(item))
        valid = [item for _, item in own if fits(item)]
        yield name, "".join(f"\n{item}" for item in valid) if "," in "".join(valid) else ", ".join(valid)


def _is_tag(item: str) -> bool:
    return bool(re.fullmatch(r"(?![\[$]|- ).*", item))


def _is_meta(item: str) -> bool:
    return bool(meta_pair(item)) and "\n" not in item and not item.partition("=")[2].startswith("$")


def _envoy_resources(source: str, old: Tree, values: Tree) -> Iterator[Annotation | Note]:
    given: Tree = {}
    for key in old:
        if found := re.fullmatch(f"{CHART}sidecar-proxy-(cpu|memory)-(request|limit)", key):
            given = merged(given, {f"{found[2]}s": {found[1]: text_at(old, key)}})
    if not given:
        return
    if _are_refused(json.dumps(given)):
        yield Note(source, f"{CHART}sidecar-proxy-*", f"the quantities are refused: write {ENVOY_RESOURCES}")
        return
    # The chart has no limits by default. Here, a request must not exceed the setting's limit, and the reverse.
    stack = in_form_of("envoyResources", map_at(values, "connectInject", "sidecarProxy", "resources"))
    if not stack or _are_refused(json.dumps(stack)):
        stack = Settings.model_fields["envoy_resources"].default.model_dump()
    whole = merged(stack, given)
    for resource in ("cpu", "memory"):
        request, limit = text_at(whole, "requests", resource), text_at(whole, "limits", resource)
        if request and limit and quantity(request) > quantity(limit):
            both = {resource: text_at(given, "requests", resource) or limit}
            given = merged(given, {"requests": both, "limits": both})
            yield Note(
                source, f"{CHART}sidecar-proxy-*", "the request would exceed the limit, so both are equal", False
            )
    yield "envoy-resources", ", ".join(f"{'.'.join(keys)}={value}" for keys, value in leaves(given))


@cache
def _are_refused(resources: str) -> bool:
    """Return whether the preview refuses Envoy's resources, given as JSON. The check is slow, and pods repeat them."""
    return bool(problems_with({"envoyResources": json.loads(resources)}))


def _upstreams(pod: MeshPod, old: Tree, mesh: Mesh) -> Iterator[Annotation | Note]:
    source, key = pod.document.source, f"{CHART}connect-service-upstreams"
    wanted: list[tuple[str, str]] = []
    for index, item in enumerate(items_of(old, "connect-service-upstreams")):
        if found := re.fullmatch(rf"(?P<name>{LABEL})(\.svc)?(\.default(\.ns|\.ap)?)* *: *(?P<port>\d{{1,5}})", item):
            wanted.append((found["name"], found["port"]))
        else:
            text = (
                "an upstream is a local SERVICE:PORT: reach a peer or a query through a resolver "
                "(docs/how-to/addons/peering.md)"
            )
            yield Note(source, f"{key}[{index}]", text)
    called = [other for name, _ in wanted for other in mesh.by_name.get(name, ())]
    for other in called:
        if any(name in other.names[1:] for name, _ in wanted):
            if {each for each in wanted if each[0] in other.names} - {*zip(other.names, other.ports, strict=False)}:
                yield Note(source, key, f"{other.names[0]} has several ports: call each at 127.0.0.1 by its own number")
            wanted = [each for each in wanted if each[0] not in other.names]
            wanted += [(other.names[0], port) for port in other.ports if port]
    several = {other.names[0] for other in called if other.ports[1:]}
    by_port: dict[str, str] = {}
    for name, port in wanted:
        # With two ports, the annotation would name two ports of the service.
        if name not in several and any(each.startswith(f"{name}:") for each in by_port.values()):
            yield Note(source, key, f"{name} is there twice: call it at the first port")
        elif 1024 <= int(port) < 2**16 and port not in (*by_port, *pod.ports, *_ENVOY_PORTS) and name != "consul":
            by_port[port] = f"{name}:{port}"
        else:
            yield Note(source, key, f"{name}:{port} is refused: add it to {MESH}, with a free port from 1024 on")
    yield "mesh", ", ".join([*([TRANSPARENT] if pod.transparent else []), *by_port.values()]) or "true"
