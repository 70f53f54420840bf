"""What decides where transparent traffic goes: Consul's proxies and entries, and Kubernetes' Services. Pure."""

import re
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import NamedTuple
from urllib.parse import quote

from ..client import Json
from ..kubernetes import SERVICE_LABEL, Name
from .pods import PodKey

# Only a pod with several ports has tagged addresses on its instance.
_PROXIES_AND_PORTS = quote('Kind == "connect-proxy" or TaggedAddresses is not empty')

# The Service that selects all pods of the mesh has ports with these names, so its slices have the open ports.
_OPEN_PORT_PREFIX = "consul-open-"

_TOPOLOGY_ANNOTATIONS = ("service.kubernetes.io/topology-mode", "service.kubernetes.io/topology-aware-hints")


class Proxy(NamedTuple):
    """A pod's proxy in the catalog. `port` is the application's first, and `upstreams` are those that it lists."""

    key: PodKey
    pod: str
    service: str
    port: int
    create_index: int
    address: str = ""
    other_ports: frozenset[int] = frozenset()
    transparent: bool = False
    upstreams: frozenset[str] = frozenset()


class Entry(NamedTuple):
    """A config entry. It gives its name a virtual IP, unless that is `*`, as for proxy-defaults.

    `callers` says of each source whether it may connect at all. `targets` are the services that get its traffic.
    """

    kind: str
    name: str
    create_index: int
    callers: Mapping[str, bool] = {}
    targets: frozenset[str] = frozenset()
    hashes_source_ip: bool = False
    protocol: str = ""
    chooses_subsets: bool = False
    team: str = ""
    """The namespace of its ConfigMap; empty unless it is a team's."""


class Service(NamedTuple):
    """A Service. `ports` are its TCP ports by their names, and `options` its policies that Consul does not know.

    `is_exposed` says that it has a node port, or one of `external_ips`, which include a load balancer's.
    """

    uid: str
    cluster_ips: tuple[str, ...]
    ports: Mapping[str, int]
    options: Mapping[str, str]
    external_name: str = ""
    external_ips: tuple[str, ...] = ()
    is_exposed: bool = False
    has_selector: bool = False


class Slice(NamedTuple):
    """An EndpointSlice of any Service. An endpoint is its pod's name or else its address, and whether it is ready."""

    service: str
    ports: Mapping[str, int]
    endpoints: tuple[tuple[str, bool], ...]


class Endpoint(NamedTuple):
    """An endpoint of a Service. `proxy` is None outside the mesh. `ports` are the targets, by the Service's names."""

    proxy: Proxy | None
    ready: bool
    ports: Mapping[str, int]

    @property
    def service(self) -> str:
        """Return the pod's service; empty unless the Service routes to its first port in the mesh."""
        return self.proxy.service if self.proxy and self.proxy.port in self.ports.values() else ""


def node_path(node: str) -> str:
    """Return the query whose answer `read_proxies` takes."""
    return f"catalog/node-services/{node}?filter={_PROXIES_AND_PORTS}"


def read_proxies(node: str, answer: Json | None) -> list[Proxy]:
    """Return the proxies of a node in the catalog."""
    found: list[Json] = (answer or {}).get("Services") or []
    tagged = {each.get("ID"): dict[str, Json](each.get("TaggedAddresses") or ()) for each in found}
    proxies: list[Proxy] = []
    for each in (each for each in found if each.get("Kind") == "connect-proxy"):
        meta, proxy = dict[str, str](each.get("Meta") or ()), each["Proxy"]
        instance, port = proxy.get("DestinationServiceID", ""), proxy.get("LocalServicePort", 0)
        ports = {address["Port"] for key, address in tagged.get(instance, {}).items() if key.startswith("port-")}
        proxies.append(
            Proxy(
                PodKey(node, meta.get("k8s-namespace", ""), instance),
                meta.get("pod-name", ""),
                proxy["DestinationServiceName"],
                port,
                each["CreateIndex"],
                each.get("Address", ""),
                frozenset(ports - {port}),
                proxy.get("Mode") == "transparent",
                frozenset(upstream["DestinationName"] for upstream in _maps(proxy, "Upstreams")),
            )
        )
    return proxies


def read_entry(found: Json) -> Entry:
    """Return what the sync needs of a config entry, as Consul prints it."""
    destinations = (route.get("Destination") for route in _maps(found, "Routes"))
    places = filter(None, [*destinations, *_maps(found, "Splits"), found.get("Redirect")])
    policies = _maps(found.get("LoadBalancer") or {}, "HashPolicies")
    return Entry(
        found["Kind"],
        "*" if found["Kind"] == "proxy-defaults" else found["Name"],
        found.get("CreateIndex", 0),
        {each["Name"]: each.get("Action") != "deny" for each in _maps(found, "Sources") if not each.get("Peer")},
        frozenset(each["Service"] for each in places if each.get("Service")),
        any(each.get("SourceIP") for each in policies),
        str(found.get("Protocol") or dict[str, str](found.get("Config") or ()).get("protocol", "")).lower(),
        bool(found.get("DefaultSubset")) or any(each.get("ServiceSubset") for each in _maps(found, "Splits")),
        dict[str, str](found.get("Meta") or ()).get("config-map", "").partition("/")[0],
    )


def read_service(found: Json) -> Service:
    """Return what the sync needs of a Service."""
    metadata, spec = found["metadata"], found["spec"]
    addresses = (each for each in spec.get("clusterIPs") or [spec.get("clusterIP")] if each and each != "None")
    name = spec.get("externalName", "") if spec.get("type") == "ExternalName" else ""
    balancers = _maps(found.get("status", {}).get("loadBalancer", {}), "ingress")
    external = (*spec.get("externalIPs", ()), *(each["ip"] for each in balancers if "ip" in each))
    exposed = bool(external) or spec.get("type") in ("NodePort", "LoadBalancer")
    options = dict(_options(metadata, spec))
    selects = bool(spec.get("selector"))
    return Service(metadata["uid"], (*addresses,), _tcp_ports(spec), options, name, external, exposed, selects)


def _options(metadata: Json, spec: Json) -> Iterator[tuple[str, str]]:
    defaults = {"sessionAffinity": "None", "internalTrafficPolicy": "Cluster", "trafficDistribution": ""}
    yield from ((key, spec[key]) for key, default in defaults.items() if spec.get(key, default) != default)
    annotations = dict[str, str](metadata.get("annotations") or ())
    yield from ((key, annotations[key]) for key in _TOPOLOGY_ANNOTATIONS if annotations.get(key) in ("Auto", "auto"))
    if spec.get("publishNotReadyAddresses"):
        yield "publishNotReadyAddresses", "true"


def read_slice(found: Json) -> Slice:
    """Return what the sync needs of an EndpointSlice."""
    endpoints: list[tuple[str, bool]] = []
    for each in _maps(found, "endpoints"):
        # A missing condition counts as true. With publishNotReadyAddresses, only `serving` has the pod's readiness.
        ready = all(each.get("conditions", {}).get(key, True) for key in ("ready", "serving"))
        endpoints.append((each.get("targetRef", {}).get("name") or each["addresses"][0], ready))
    return Slice(found["metadata"].get("labels", {}).get(SERVICE_LABEL, ""), _tcp_ports(found), (*endpoints,))


def _tcp_ports(found: Json) -> dict[str, int]:
    ports = (each for each in _maps(found, "ports") if "port" in each and each.get("protocol", "TCP") == "TCP")
    return {each.get("name", ""): each["port"] for each in ports}


def _maps(found: Json, key: str) -> list[Json]:
    return found.get(key) or []


@dataclass(frozen=True)
class MeshState:
    """The mesh at one moment. If too many `services` route to one service in Consul, the first ones win."""

    proxies: Sequence[Proxy]
    entries: Sequence[Entry]
    services: Mapping[Name, Service]
    slices: Mapping[Name, Slice]
    domain: str = "consul"

    @cached_property
    def proxies_of(self) -> defaultdict[str, list[Proxy]]:
        """Return the proxies of each service."""
        found = defaultdict[str, list[Proxy]](list)
        for proxy in self.proxies:
            found[proxy.service].append(proxy)
        return found

    @cached_property
    def entries_of(self) -> defaultdict[str, list[Entry]]:
        """Return the entries of each name."""
        found = defaultdict[str, list[Entry]](list)
        for entry in self.entries:
            found[entry.name].append(entry)
        return found

    @cached_property
    def endpoints_of(self) -> defaultdict[Name, list[Endpoint]]:
        """Return the endpoints of each Service. If a pod's name or address is used again, the newest proxy counts."""
        by_pod: dict[tuple[str, str], Proxy] = {}
        for proxy in sorted(self.proxies, key=lambda each: each.create_index):
            by_pod[proxy.key.namespace, proxy.pod] = by_pod["", proxy.address] = proxy
        found = defaultdict[Name, list[Endpoint]](list)
        for (namespace, _), each in self.slices.items():
            found[Name(namespace, each.service)] += (
                Endpoint(by_pod.get((namespace, pod)) or by_pod.get(("", pod)), ready, each.ports)
                for pod, ready in each.endpoints
            )
        return found

    @cached_property
    def open_ports_of(self) -> defaultdict[PodKey, set[int]]:
        """Return the open ports of each pod."""
        found = defaultdict[PodKey, set[int]](set)
        for proxy, _, ports in (each for own in self.endpoints_of.values() for each in own):
            if proxy:
                found[proxy.key] |= {port for name, port in ports.items() if name.startswith(_OPEN_PORT_PREFIX)}
        return found

    @cached_property
    def _ready_pods(self) -> set[PodKey]:
        return {each.proxy.key for own in self.endpoints_of.values() for each in own if each.proxy and each.ready}

    def leaves_out_pods(self, name: Name, service: str) -> bool:
        """Return whether Consul would send a Service's traffic to pods of a service that it does not select.

        Pods of other namespaces share the name on purpose, and an entry with subsets chooses the pods itself.
        """
        selected = {each.proxy.key for each in self.endpoints_of[name] if each.proxy}
        namespaces = {key.namespace for key in selected}
        others = (each for each in self.proxies_of[service] if each.port and each.key not in selected)
        chooses = name.name == service and any(entry.chooses_subsets for entry in self.entries_of[service])
        return not chooses and any(each.key in self._ready_pods and each.key.namespace in namespaces for each in others)

    @cached_property
    def _upstreams_of_transparent(self) -> dict[str, frozenset[str]]:
        """Return the services with a transparent proxy, each with the upstreams that all such pods list."""
        found: dict[str, frozenset[str]] = {}
        for proxy in (each for each in self.proxies if each.transparent):
            found[proxy.service] = found.get(proxy.service, proxy.upstreams) & proxy.upstreams
        return found

    def has_transparent_caller(self, service: str) -> bool:
        """Return whether `calls_transparently` holds for any caller."""
        sources = [name for own in self._intentions(service) for name, allowed in own.items() if allowed]
        callers = self._upstreams_of_transparent if "*" in sources else sources
        return any(self.calls_transparently(caller, service) for caller in callers)

    def calls_transparently(self, caller: str, service: str) -> bool:
        """Return whether a caller may connect to a service, and has no other way than its transparent proxy.

        A service counts as its own caller only if an intention names it.
        """
        if service in self._upstreams_of_transparent.get(caller, (service,)):
            return False
        names = (caller,) if caller == service else (caller, "*")
        return next((own[name] for own in self._intentions(service) for name in names if name in own), False)

    def _intentions(self, service: str) -> list[Mapping[str, bool]]:
        """Return the `callers` of the entries that apply to a service, in the order of their precedence."""
        return [entry.callers for name in (service, "*") for entry in self.entries_of[name] if entry.callers]

    def protocol_of(self, service: str) -> str:
        """Return the protocol with which callers speak to a service."""
        return next(
            (each.protocol for name in (service, "*") for each in self.entries_of[name] if each.protocol), "tcp"
        )

    def service_in_dns(self, host: str) -> str:
        """Return the service of a name such as TAG.SERVICE.service.consul, or an empty string."""
        found = re.search(rf"([^.]+)\.service\.(?:.+\.)?{re.escape(self.domain)}\.?$", host)
        return found[1] if found else ""
