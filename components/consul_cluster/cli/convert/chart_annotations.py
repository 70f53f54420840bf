"""This program's annotations for those of the chart. The private functions yield annotations and notes."""

import json
import re
from collections.abc import Iterable, Iterator
from functools import cache

from consul_cluster.addons.catalog.mesh_rules import MOST_UPSTREAMS
from consul_cluster.addons.mesh.names import STATUS_PORT
from consul_cluster.addons.syncs.program.annotations import (
    ENVOY_RESOURCES,
    MESH,
    PORT,
    PREFIX,
    SERVICE,
    TRANSPARENT,
    is_name,
    meta_pair,
)
from consul_cluster.all_settings import Settings
from consul_cluster.basics.identity import AGENT
from consul_cluster.basics.naming import Naming
from consul_cluster.cli.convert.chart_pods import CHART, Mesh, MeshPod, covers, items_of, known_ports
from consul_cluster.cli.convert.copied_values import in_form_of
from consul_cluster.cli.convert.documents import Document
from consul_cluster.cli.convert.inventory import pod_of
from consul_cluster.cli.convert.outcomes import Carried, Note, Outcome
from consul_cluster.cli.convert.stack_config import problems_with
from consul_cluster.cli.convert.trees import Tree, flag_at, leaves, map_at, merged, text_at
from consul_cluster.settings.kubernetes_syntax import LABEL
from consul_cluster.settings.quantities import quantity

Annotation = tuple[str, str]
"""A name without its prefix, and a value."""

SERVICE_NAME = re.compile(f"(?!(default|{Naming(AGENT, AGENT).reserved_services})$){LABEL}")
"""The names that a service in the mesh can have."""

OF_PODS = (
    "connect-inject|connect-service(-port|-protocol|-upstreams|-tags)?|kubernetes-service|service-(tags|meta-.*)"
    "|service-metrics-port|transparent-proxy(-exclude-inbound-ports)?|sidecar-proxy-(cpu|memory)-(request|limit)"
)
OF_SERVICES = "service-(sync|name|port|tags|meta-.*)"
"""The names of the chart's annotations that this module reads."""

# The advice for the others that the chart reads on a pod or a Service. The first ones need no action.
_NOTES = {
    "consul-dns": "pods resolve Consul's names only with clusterDns (docs/how-to/addons/dns.md)",
    "consul-sidecar-(cpu|memory)-.*|connect-sync-period": "the converted pods do not have this container of the chart",
    ".*(probe|lifecycle|failure-seconds|as-sidecar).*": "Envoy starts first and stops last, and probes bypass it",
}
_TO_DOS = {
    "transparent-proxy-exclude-(outbound-(ports|cidrs)|uids)": (
        "there are no outbound exclusions: check these connections against docs/how-to/addons/transparent-proxy.md"
    ),
    "enable-metrics(-merging)?|merged-metrics-port|service-metrics-path|prometheus-(scrape|ca|cert|key)-.*": (
        f"metrics are not merged: scrape Envoy at port {STATUS_PORT}, and the application"
    ),
    "connect-(inject-mount-volume|service-default-port)|consul-(envoy-proxy-concurrency|namespace|sidecar-.*)|mesh-.*"
    "|envoy-extra-args|service-weight|dual-stack|gateway-.*|use-proxy-health-check|proxy-config-map": (
        "no annotation corresponds to it: do without it, or look for another way in docs/how-to/addons/mesh.md"
    ),
}


def annotate(document: Document, data: Tree, new: Iterable[Annotation | Note] = (), read: str = "") -> Iterator[Note]:
    """Replace the chart's annotations in `data`. Yield a note for each whose name does not match `read`."""
    old = map_at(data, "metadata", "annotations")
    result = {key: value for key, value in old.items() if not key.startswith(CHART)}
    for key in (key for key in old if key not in result and not re.fullmatch(read, key[len(CHART) :])):
        name, is_on = key.removeprefix(CHART), text_at(old, key) not in ("", "false")
        if not (is_on and read.startswith((OF_PODS, OF_SERVICES))) or re.fullmatch(f"{OF_PODS}|{OF_SERVICES}", name):
            yield Note(document.source, key, "removed, because the key is off or has no effect here", False)
        else:
            advice = (text for names, text in (_NOTES | _TO_DOS).items() if re.fullmatch(names, name))
            text = next(advice, "removed, because the chart ignores this key too")
            yield Note(document.source, key, text, needs_action=text in _TO_DOS.values())
    for each in new:
        if isinstance(each, Note):
            yield each
        elif each[1]:
            result.setdefault(PREFIX + each[0], each[1])
    if result != old:
        data["metadata"] = map_at(data, "metadata") | {"annotations": result}


def synced(service: Document, data: Tree, sync: Tree, mesh: Mesh) -> Iterator[Outcome]:
    """Replace the annotations in `data` if the chart syncs a Service. `sync` has the values `syncCatalog`."""
    old, key = map_at(data, "metadata", "annotations"), f"{CHART}service-sync"
    by_default = flag_at(sync, "enabled") and all(flag_at(sync, each, default=True) for each in ("default", "toConsul"))
    skipped = () if flag_at(sync, "syncClusterIPServices", default=True) else ("", "ClusterIP")
    if SERVICE in old or not covers(sync, service.namespace) or text_at(data, "spec", "type") in skipped:
        return
    if not flag_at(old, key, default=by_default):
        yield from annotate(service, data, [("service", "false")] if key in old else [], "service-sync")
    elif (service.namespace, service.name) in mesh.by_service:
        yield Note(service.source, "", "not synced, because the Service's pods are in the mesh", needs_action=False)
    else:
        yield from annotate(service, data, _service_annotations(service, sync), OF_SERVICES)
        settings = {"clientNamespaces": [service.namespace], "registerServices": True}
        suffix = flag_at(sync, "addK8SNamespaceSuffix", default=True)
        yield Carried(service.source, key, settings | {"serviceNamespaceSuffix": suffix})


def _service_annotations(service: Document, sync: Tree) -> Iterator[Annotation | Note]:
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


def annotate_pod(pod: MeshPod, template: Tree, mesh: Mesh, values: Tree) -> Iterator[Note]:
    """Replace the chart's annotations in the template of a pod in the mesh."""
    source, old, datacenter = pod.document.source, pod.annotations, text_at(values, "global", "datacenter") or "dc1"
    new = [*_ports(pod), ("open-ports", ", ".join(pod.open_ports)), *_tags_and_meta(source, old)]
    new += [*_envoy_resources(source, old, values), *_upstreams(pod, mesh, datacenter)]
    # Without a transparent proxy, the chart ignores the exclusions too.
    return annotate(pod.document, template, new, OF_PODS if pod.transparent else f"{OF_PODS}|transparent-proxy-.*")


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
        text = f"all ports are one service, {pod.names[0]}: check that its callers may use them all"
        yield Note(source, f"{CHART}connect-service", f"{text} (docs/how-to/addons/ports.md)")


def _tags_and_meta(source: str, old: Tree) -> Iterator[Annotation | Note]:
    advice = "an item is a variable, or has a form that is refused: write it as in docs/how-to/addons/applications.md"
    tags = [(CHART + name, tag) for name in ("service-tags", "connect-service-tags") for tag in items_of(old, name)]
    prefix = f"{CHART}service-meta-"
    meta = [(key, f"{key.removeprefix(prefix)}={text_at(old, key)}") for key in old if key.startswith(prefix)]
    valid_tags = [tag for _, tag in tags if re.fullmatch(r"(?![\[$]|- ).*", tag)]
    valid_meta = [item for _, item in meta if meta_pair(item) and re.fullmatch(r"[^=\n]*=(?!\$).*", item)]
    for name, items, valid in (("tags", tags, valid_tags), ("meta", meta, valid_meta)):
        yield from (Note(source, key, advice) for key, item in items if item not in valid)
        yield name, "".join(f"\n{item}" for item in valid) if "," in "".join(valid) else ", ".join(valid)


def _envoy_resources(source: str, old: Tree, values: Tree) -> Iterator[Annotation | Note]:
    given: Tree = {}
    for found in filter(None, map(re.compile(f"{CHART}sidecar-proxy-(cpu|memory)-(request|limit)").fullmatch, old)):
        given = merged(given, {f"{found[2]}s": {found[1]: text_at(old, found[0])}})
    if not given:
        return
    key = f"{CHART}sidecar-proxy-*"
    if _are_refused(json.dumps(given)):
        yield Note(source, key, f"the quantities are refused: write {ENVOY_RESOURCES}")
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
            yield Note(source, key, "the request would exceed the limit, so both get the same value", False)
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
            text = "an upstream is a local SERVICE:PORT: reach a peer or a query through a resolver"
            yield Note(source, f"{key}[{index}]", f"{text} (docs/how-to/addons/peering.md)")
    called = [other for name, _ in wanted for other in mesh.by_name.get(name, ())]
    for other in called:
        if any(name in other.names[1:] for name, _ in wanted):
            if {each for each in wanted if each[0] in other.names} - {*zip(other.names, other.ports, strict=False)}:
                yield Note(source, key, f"{other.names[0]} has several ports: use each at 127.0.0.1 by its own number")
            wanted = [each for each in wanted if each[0] not in other.names]
            wanted += [(other.names[0], port) for port in other.ports if port]
    several = {other.names[0] for other in called if other.ports[1:]}
    by_port: dict[str, str] = {}
    for name, port in wanted:
        # With two ports, the annotation would name two ports of the service.
        if name not in several and any(each.startswith(f"{name}:") for each in by_port.values()):
            yield Note(source, key, f"{name} is there twice: connect to it at the first port")
        elif len(by_port) == MOST_UPSTREAMS:
            yield Note(source, name, f"a pod has at most {MOST_UPSTREAMS} upstreams: use a transparent proxy")
        elif not SERVICE_NAME.fullmatch(name):
            yield Note(source, key, f"no service in the mesh can have the name {name}: remove this upstream")
        elif 1024 <= int(port) < 2**16 and port not in (*by_port, *pod.ports, *pod.envoy_ports):
            by_port[port] = f"{name}:{port}"
        else:
            yield Note(source, key, f"{name}:{port} is refused: add it to {MESH}, with a free port from 1024 on")
    yield "mesh", ", ".join([*([TRANSPARENT] if pod.transparent else []), *by_port.values()]) or "true"
