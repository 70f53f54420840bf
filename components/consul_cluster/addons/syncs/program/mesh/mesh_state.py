"""What decides where a transparent call goes: Consul's proxies and entries, and Kubernetes' Services. Pure."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import NamedTuple
from urllib.parse import quote

from ..client import Json
from ..kubernetes import SERVICE_LABEL, Name
from .pods import PodKey

# Only a pod with several ports has tagged addresses on its instance.
_PROXIES_AND_PORTS = quote('Kind == "connect-proxy" or TaggedAddresses is not empty')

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
    """A config entry that gives its name a virtual IP.

    `callers` are the sources that it allows at least some calls, and `targets` the services to which it sends calls.
    """

    kind: str
    name: str
    create_index: int
    callers: frozenset[str] = frozenset()
    targets: frozenset[str] = frozenset()
    hashes_source_ip: bool = False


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
        """Return the pod's service; empty unless the Service leads to its first port in the mesh."""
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
    sources = (each for each in _maps(found, "Sources") if each.get("Action") != "deny" and not each.get("Peer"))
    destinations = (route.get("Destination") for route in _maps(found, "Routes"))
    places = filter(None, [*destinations, *_maps(found, "Splits"), found.get("Redirect")])
    policies = _maps(found.get("LoadBalancer") or {}, "HashPolicies")
    return Entry(
        found["Kind"],
        found["Name"],
        found["CreateIndex"],
        frozenset(each["Name"] for each in sources),
        frozenset(each["Service"] for each in places if each.get("Service")),
        any(each.get("SourceIP") for each in policies),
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
    return Service(metadata["uid"], (*addresses,), _tcp_ports(spec), options, name, external, exposed)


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
    """The mesh at one moment. If too many `services` lead to one service in Consul, the first ones win."""

    proxies: Sequence[Proxy]
    entries: Sequence[Entry]
    services: Mapping[Name, Service]
    slices: Mapping[Name, Slice]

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
    def _listed_by(self) -> dict[str, frozenset[str]]:
        """Return the services with a transparent proxy, each with the upstreams that all such pods list."""
        found: dict[str, frozenset[str]] = {}
        for proxy in (each for each in self.proxies if each.transparent):
            found[proxy.service] = found.get(proxy.service, proxy.upstreams) & proxy.upstreams
        return found

    def transparent_callers(self, service: str) -> set[str]:
        """Return the services that may call a service, and have no other way than their transparent proxy."""
        allowed = {name for entry in (*self.entries_of[service], *self.entries_of["*"]) for name in entry.callers}
        callers: Iterable[str] = self._listed_by.keys() - ({service} - allowed) if "*" in allowed else allowed
        return {each for each in callers if each in self._listed_by and service not in self._listed_by[each]}
