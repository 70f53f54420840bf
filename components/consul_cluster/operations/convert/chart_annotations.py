"""This program's annotations for those of the chart. Each function yields annotations and notes."""

import json
import re
from collections.abc import Iterator
from functools import cache

from consul_cluster.addons.catalog.annotation_rules import ENVOY_RESOURCES, MESH, PORT, TRANSPARENT
from consul_cluster.addons.mesh.names import STATUS_PORT
from consul_cluster.addons.syncs.program.services.annotations import is_name, meta_pair
from consul_cluster.all_settings import Settings
from consul_cluster.basics.identity import AGENT
from consul_cluster.basics.naming import Naming
from consul_cluster.operations.convert.chart_pods import CHART, Mesh, MeshPod, items_of, known_ports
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

MOST_UPSTREAMS = 50
"""The limit of the admission policy, in addons/catalog/mesh_rules.py."""

SERVICE_NAME = re.compile(f"(?!(default|{Naming(AGENT, AGENT).reserved_services})$){LABEL}")
"""The names that a service in the mesh can have."""

OF_PODS = (
    "connect-inject|connect-service(-port|-protocol|-upstreams|-tags)?|kubernetes-service|service-(tags|meta-.*)"
    "|service-metrics-port|transparent-proxy(-exclude-inbound-ports)?|sidecar-proxy-(cpu|memory)-(request|limit)"
)
OF_SERVICES = "service-(sync|name|port|tags|meta-.*)"
"""The names of the chart's annotations that this module reads."""

# For the others that the chart reads on a pod or a Service: their names, the advice, and whether it needs action.
_ADVICE = {
    "transparent-proxy-exclude-(outbound-(ports|cidrs)|uids)": (
        "there are no outbound exclusions: check these connections against docs/how-to/addons/transparent-proxy.md",
        True,
    ),
    "enable-metrics(-merging)?|merged-metrics-port|service-metrics-path|prometheus-(scrape|ca|cert|key)-.*": (
        f"metrics are not merged: scrape Envoy at port {STATUS_PORT}, and the application",
        True,
    ),
    "consul-dns": ("pods resolve Consul's names only with clusterDns (docs/how-to/addons/dns.md)", False),
    "consul-sidecar-(cpu|memory)-.*|connect-sync-period": ("the pods do not get this container of the chart", False),
    ".*(probe|lifecycle|failure-seconds|as-sidecar).*|use-proxy-health-check": (
        "Envoy starts first and stops last, and probes bypass it",
        False,
    ),
    "connect-(inject-mount-volume|service-default-port)|consul-(envoy-proxy-concurrency|namespace|sidecar-(acc|user).*)"
    "|envoy-extra-args|service-weight|dual-stack|mesh-(inject|service|gateway).*|gateway-(kind|consul|name|wan).*": (
        "no annotation corresponds to it: do without it, or look for another way in docs/how-to/addons/mesh.md",
        True,
    ),
    ".*": ("removed, because the chart ignores this key too", False),
}


def removal_note(document: Document, key: str, value: str, *, is_read: bool) -> Note:
    """Return the note for an annotation that is not converted. `is_read` says that the chart acts on its object."""
    name = key.removeprefix(CHART)
    if not is_read or value in ("", "false") or re.fullmatch(f"{OF_PODS}|{OF_SERVICES}", name):
        return Note(document.source, key, "removed, because the key is off or has no effect here", needs_action=False)
    return Note(document.source, key, *next(row for names, row in _ADVICE.items() if re.fullmatch(names, name, re.S)))


def service_annotations(service: Document, sync: Tree) -> Iterator[Annotation | Note]:
    """Yield the annotations of a Service that the chart syncs. `sync` has the values `syncCatalog`."""
    old, spec = map_at(service.data, "metadata", "annotations"), map_at(service.data, "spec")
    written, port = text_at(old, f"{CHART}service-name"), text_at(old, f"{CHART}service-port")
    name = written.lower()
    if name and not is_name(name):
        text = "the name is not a DNS label, or would be read as a boolean: change it here and in all callers"
        yield Note(service.source, f"{CHART}service-name", text)
    elif name != written:
        yield Note(service.source, f"{CHART}service-name", "printed in lower case, because DNS ignores the case", False)
    yield "service", name if is_name(name) else "true"
    ports = leaves(spec.get("ports"), in_lists=True)
    if port in (text_at(value) for keys, value in ports if keys[1:] in (("name",), ("port",))):
        yield "port", port
    elif port:
        yield Note(service.source, f"{CHART}service-port", "the Service has no such port: write one of its ports")
    if spec.get("externalIPs") or spec.get("type") == "NodePort":
        text = (
            "the chart registers the external IPs, or the nodes' addresses with the node port, and the stack registers "
            "the pods' addresses: for callers outside Kubernetes, use the type LoadBalancer, or set externalServices"
        )
        yield Note(service.source, "spec.externalIPs" if spec.get("externalIPs") else "spec.type", text)
    elif spec.get("type") == "LoadBalancer" and not flag_at(sync, "syncLoadBalancerEndpoints"):
        yield "address", "load-balancer"
    yield from _tags_and_meta(service.source, old)


def pod_annotations(pod: MeshPod, mesh: Mesh, values: Tree) -> Iterator[Annotation | Note]:
    """Yield the annotations of a pod in the mesh."""
    yield from _ports(pod)
    yield "open-ports", ", ".join(pod.open_ports)
    yield from _tags_and_meta(pod.document.source, pod.annotations)
    yield from _envoy_resources(pod.document.source, pod.annotations, values)
    yield from _upstreams(pod, mesh, text_at(values, "global", "datacenter") or "dc1")


def _ports(pod: MeshPod) -> Iterator[Annotation | Note]:
    source, ports = pod.document.source, [*dict.fromkeys(pod.ports)]
    # The chart's Envoy has the other ports too.
    if str(STATUS_PORT) in known_ports(pod_of(pod.document.data)):
        yield Note(source, "containers", f"Envoy listens on port {STATUS_PORT}: move the application to another port")
    if {"", *pod.envoy_ports} & {*ports}:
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


def _upstreams(pod: MeshPod, mesh: Mesh, datacenter: str) -> Iterator[Annotation | Note]:
    source, key, own = pod.document.source, f"{CHART}connect-service-upstreams", re.escape(datacenter)
    local = rf"(?P<name>{LABEL})(\.svc)?(\.default(\.ns|\.ap)?)*(\.{own}\.dc)? *: *(?P<port>\d{{1,5}})( *: *{own})?"
    wanted: list[tuple[str, str]] = []
    for index, item in enumerate(items_of(pod.annotations, "connect-service-upstreams")):
        if found := re.fullmatch(local, item):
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
        elif len(by_port) == MOST_UPSTREAMS:
            yield Note(source, key, f"a pod has at most {MOST_UPSTREAMS} upstreams: reach {name} transparently")
        elif not SERVICE_NAME.fullmatch(name):
            yield Note(source, key, f"no service in the mesh can have the name {name}: remove this upstream")
        elif 1024 <= int(port) < 2**16 and port not in (*by_port, *pod.ports, *pod.envoy_ports):
            by_port[port] = f"{name}:{port}"
        else:
            yield Note(source, key, f"{name}:{port} is refused: add it to {MESH}, with a free port from 1024 on")
    yield "mesh", ", ".join([*([TRANSPARENT] if pod.transparent else []), *by_port.values()]) or "true"
