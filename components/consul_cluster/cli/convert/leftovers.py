"""What an object still expects of the old cluster: the chart's keys, its pods, and its addresses.

A note names the place, and never quotes a value: an address may be part of a secret.
"""

import re
from base64 import b64decode
from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from functools import cache

from consul_cluster.addons.syncs.program.annotations import CHART_INJECT, MESH, UPSTREAMS, asks_for_transparent_proxy
from consul_cluster.cli.convert.chart_pods import CHART, Mesh, known_ports, target_ports
from consul_cluster.cli.convert.documents import Document
from consul_cluster.cli.convert.inventory import Inventory, containers_of, is_patch, pod_of
from consul_cluster.cli.convert.old_cluster import used_by
from consul_cluster.cli.convert.outcomes import Carried, Note
from consul_cluster.cli.convert.trees import Keys, Tree, flag_at, leaves, list_at, map_at, text_at

# A JSON patch writes ~1 for a slash, and a parameter of Helm escapes the dots.
_CHART_KEY = re.compile(r"(?:\b[a-z-]{1,20}\.)?consul\\*\.hashicorp\\*\.com(?:/|~1)[a-z][\w-]*")

# Labels whose effect is converted. They stay, because the chart reads them while both clusters run.
_APPLIED = {("Namespace", f"{CHART}transparent-proxy"), ("Service", f"{CHART}service-ignore")}

# The first two labels of a host in a URL, in front of a port or of .svc, or in a key such as DB_HOST.
_HOST = re.compile(
    r"(?:(?<=://)|(?<=@)|(?<![\w.-])(?=[\w.-]{1,253}(?::\d+(?![\w.])|\.svc\b))|(?i:host|addr|address|service\.?name|externalName)"
    r"""["']? *[=:] *["']?)([a-z][a-z\d-]*)(?:\.([a-z\d-]+))?(?:\.svc\b)?(?![\w-]|\.\w(?<!\.svc\.\w))"""
)
_CHART_SERVICE = re.compile(r"([a-z\d-]+-)?consul-(server(-\d+)?|ui|headless|(ingress|mesh)-gateway)|consul-consul-dns")

# Variables for Consul's API, unless they lead to the stack's clients, and the port of a client on the pod's node.
_API_FORMS = re.compile(
    r"CONSUL_HTTP_ADDR *=(?!.*(consul-client|\$[({]?CONSUL))|CONSUL\w{0,20}_SERVICE_HOST|HOST_IP\W?:850[12]\b"
)
_PLAIN_PORT = re.compile(r"(:|port\W{1,4})8500\b", re.IGNORECASE)

_UNREAD = "the stack does not read this key of the chart: write what it does as in docs/how-to/convert.md, or remove it"
_PATCH = "a patch is not converted: pass the whole objects, as from kubectl kustomize FOLDER"
_RELEASE = "another chart sets this key of Consul's: pass its objects, as from helm template, and copy their changes"
_SERVERS = "the selector matches pods of the old cluster: use the stack's Services (docs/reference/outputs.md)"
_API = (
    "Consul's API has another address, with TLS and ACLs: use the output clientAddress, the CA and a token, and add "
    "the caller to clientNamespaces (docs/reference/outputs.md)"
)
_OTHER_DNS = "On AKS and k3s, write coredns-custom. On GKE and OpenShift, write manual (docs/how-to/addons/dns.md)"
_DNS = (
    "this name needs clusterDns. The printed value, coredns, is a guess: with it, pulumi up edits CoreDNS in "
    f"kube-system, and fails if CoreDNS has another block for the domain. {_OTHER_DNS}"
)
_DNS_COMMENT = f"# This value is a guess. {_OTHER_DNS}"
_OTHER_ZONE = "even with clusterDns, pods resolve only the names of the stack's domain and datacenter: change this name"
_MESH = "this name does not route through the mesh: use the service's Service, or an upstream at 127.0.0.1"
_VIRTUAL = (
    "virtual names work only from a transparent proxy to a service of the mesh: pass both workloads, or use its "
    "Service, or an upstream at 127.0.0.1"
)
_CHART_VARIABLES = (
    "the stack does not set the chart's variables for upstreams: connect to the upstream at 127.0.0.1:PORT"
)
_GATEWAY = "the chart's gateway is replaced: use the Service consul-NAME-gateway in the cluster's namespace"


class OldNames:
    """How callers reach the old cluster. `old` has its objects and Gateways, `configs` its domain and datacenter."""

    def __init__(self, mesh: Mesh, old: Collection[Document], configs: Sequence[Tree]) -> None:
        objects = mesh.inventory.objects
        domains = [*filter(None, (text_at(each, "domain") for each in configs))]
        domain = next((each for each in domains if each != "cluster.local"), "consul")
        datacenter = next(filter(None, (text_at(each, "datacenter") for each in configs)), "dc1")
        self.domains = {"consul", "cluster.local", *domains}
        # The endings of the names that the new cluster resolves too.
        self.zones = {domain, f"{datacenter}.{domain}"}
        pods = {
            pod.document
            for pod in mesh.pods
            if pod.transparent or asks_for_transparent_proxy(text_at(pod.annotations, MESH))
        }
        others = {each.namespace for each in objects if pod_of(each.data) and each not in pods}
        namespaces = {each.namespace for each in pods} - others
        # The workloads with a transparent proxy, and the other objects of namespaces whose pods all have one.
        self.transparent = pods | {each for each in objects if each.namespace in namespaces}
        self.services = {(each.namespace, each.name) for each in old if each.is_service}
        self.gateways = {(each.namespace, each.name) for each in old if each.kind == "Gateway"}
        self.in_mesh = mesh.by_name
        ports = (target_ports(each) if each.is_service else known_ports(pod_of(each.data)) for each in objects)
        self.port_is_consuls = not any("8500" in each for each in ports)


def chart_keys(document: Document, data: Tree) -> Iterator[Note]:
    """Yield a note for each key of the chart in `data`, which is the object as it is printed."""
    is_release = document.kind in ("HelmRelease", "HelmChart", "Application", "ApplicationSet")
    text = _PATCH if is_patch(data) else _RELEASE if is_release else _UNREAD
    for keys, value in leaves(data, in_lists=True):
        for key in _CHART_KEY.findall(" ".join((*keys, text_at(value)))):
            if keys[:2] == ("metadata", "labels") and (document.kind, key) in _APPLIED:
                yield Note(document.source, key, "applied to the pods, and kept for the chart", False)
            elif not _keeps_chart_out(data, keys):
                yield Note(document.source, key, _GATEWAY if "gateway.consul" in key else text)


def old_selectors(document: Document, inventory: Inventory, old: OldNames) -> Iterator[Note]:
    """Yield a note for each selector with a label of the chart's pods, unless pods in the files have that label."""
    advice = {("app", "consul"): _SERVERS}
    # The stack's pods have this label too, so a policy may mean them.
    advice |= {("app.kubernetes.io/name", "consul"): _SERVERS} if document.is_service else {}
    advice |= {("component", "api-gateway"): _GATEWAY} if old.gateways else {}
    for keys, value in leaves(document.data, in_lists=True):
        if keys[-2:-1] in (("selector",), ("matchLabels",)) and (text := advice.get((keys[-1], text_at(value)))):
            is_own = inventory.selected(document.namespace, {keys[-1]: value})
            yield from () if is_own else [Note(document.source, ".".join(keys[:-1]), text)]


def _keeps_chart_out(data: Tree, keys: Keys) -> bool:
    """Return whether a key only keeps the chart's sidecar out of a converted pod."""
    annotations = map_at(data, *keys[:-1])
    return keys[-1] == CHART_INJECT and MESH in annotations and not flag_at(annotations, CHART_INJECT)


def old_addresses(document: Document, old: OldNames) -> Iterator[Note | Carried]:
    """Yield a note for each value with which a caller reaches the old cluster, and `clusterDns` if that helps."""
    domains = "|".join(map(re.escape, sorted(old.domains)))
    kinds = "service|node|query|connect|ingress|virtual"
    names = re.compile(rf"(?<![\w-])([\w-]*)\.({kinds})\.((?:(?!svc\.)[\w-]+\.){{0,6}}?(?:{domains}))(?![\w-]|\.\w)")
    for place, line in _lines(document):
        found = [_CHART_VARIABLES] if re.search("_CONNECT_SERVICE_(HOST|PORT)", line) else []
        found += [_name_advice(document, name, kind, zone, old) for name, kind, zone in names.findall(line)]
        is_port = _PLAIN_PORT.search(line) and (old.port_is_consuls or "consul" in line.lower())
        found += [_API] if is_port or _API_FORMS.search(line) else []
        yield from (Note(document.source, place, text, needs_action=text != _DNS) for text in found)
        if _DNS in found:
            yield Carried(document.source, place, {"clusterDns": "coredns"}, [_DNS_COMMENT])
    for place, service in _hosts(document):
        if service in old.gateways or service in old.services or _CHART_SERVICE.fullmatch(service[1]):
            yield Note(document.source, place, _GATEWAY if service in old.gateways else _API)
    for variable in (each for container in containers_of(pod_of(document.data)) for each in list_at(container, "env")):
        name, origin = text_at(variable, "name"), map_at(variable, "valueFrom")
        # The node's address is wrong for sure. A value from another object may be right.
        if origin and re.search("CONSUL.*(ADDR|HOST|URL)", name):
            yield Note(document.source, name, _API, needs_action="fieldRef" in origin)


def hosts_in(caller: Document, inventory: Inventory) -> Iterator[tuple[Document, str, tuple[str, str]]]:
    """Yield each host in a caller, its ConfigMaps and its Secrets: the object, the place, and the Service it may be."""
    for each in filter(None, dict.fromkeys((caller, *used_by(caller, inventory)))):
        yield from ((each, place, service) for place, service in _hosts(each))


@cache
def _hosts(document: Document) -> list[tuple[str, tuple[str, str]]]:
    lists_of_services = (MESH, UPSTREAMS, f"{CHART}connect-service-upstreams")
    lines = ((place, line) for place, line in _lines(document) if not place.endswith(lists_of_services))
    found = ((place, host) for place, line in lines for host in _HOST.findall(line))
    return [(place, (namespace or document.namespace, name)) for place, (name, namespace) in found]


def _name_advice(caller: Document, name: str, kind: str, zone: str, old: OldNames) -> str:
    """Return what becomes of a name such as NAME.service.consul."""
    if kind == "virtual":
        works = zone in old.zones and name in old.in_mesh and caller in old.transparent
        return _DNS if works else _VIRTUAL
    if name in old.in_mesh or kind in ("connect", "ingress"):
        return _MESH
    return _DNS if zone in old.zones else _OTHER_ZONE


def _lines(document: Document) -> Iterator[tuple[str, str]]:
    """Yield the place of each value, and each of its lines as KEY=LINE. A variable's place is its name."""
    texts = {keys: text_at(value) for keys, value in leaves(document.data, in_lists=True) if "image" not in keys}
    for keys, text in texts.items():
        variable = texts.get((*keys[:-1], "name"), "") if keys[-1:] == ("value",) else ""
        if document.kind == "Secret" and keys[:1] == ("data",):
            with suppress(ValueError):
                text = b64decode(text).decode()
        for line in text.splitlines():
            if not line.lstrip().startswith("#"):
                yield variable or ".".join(keys), f"{variable or '.'.join(keys[-2:])}={line}"
