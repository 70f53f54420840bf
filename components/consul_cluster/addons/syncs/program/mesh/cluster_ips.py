"""Which service in Consul gets the cluster IP of each Service. Pure."""

import hashlib
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import NamedTuple

from ..client import Json, encoded
from ..kubernetes import SERVICE_LABEL, Name
from .pods import PodKey

# MaximumManualVIPsPerService in Consul's agent/consul/internal_endpoint.go.
MOST_ADDRESSES = 8

_ROUTING_KINDS = ("service-router", "service-splitter", "service-resolver")


class Proxy(NamedTuple):
    """A pod's proxy in the catalog. `port` is the application's first."""

    key: PodKey
    pod: str
    service: str
    port: int
    create_index: int


class Entry(NamedTuple):
    """A config entry that gives its name a virtual IP."""

    kind: str
    name: str
    create_index: int


class Slice(NamedTuple):
    """An EndpointSlice of any Service. An endpoint is the name of its pod, and whether it is ready."""

    service: str
    ports: frozenset[int]
    endpoints: tuple[tuple[str, bool], ...]


class Assignment(NamedTuple):
    """A service's cluster IPs. Consul forgets them with its last instance and entry; `version` then changes."""

    version: int
    addresses: tuple[str, ...]


def read_proxy(node: str, found: Json) -> Proxy:
    """Return what the sync needs of a proxy in the catalog."""
    meta, proxy = dict[str, str](found.get("Meta") or ()), found["Proxy"]
    key = PodKey(node, meta.get("k8s-namespace", ""), proxy.get("DestinationServiceID", ""))
    port = proxy.get("LocalServicePort", 0)
    return Proxy(key, meta.get("pod-name", ""), proxy["DestinationServiceName"], port, found["CreateIndex"])


def read_cluster_ip(service: Json) -> str:
    """Return a Service's cluster IP; empty if it has none."""
    address = service["spec"].get("clusterIP", "")
    return "" if address == "None" else address


def read_slice(found: Json) -> Slice:
    """Return what the sync needs of an EndpointSlice."""
    endpoints = (
        (each.get("targetRef", {}).get("name", ""), bool(each.get("conditions", {}).get("ready")))
        for each in found.get("endpoints") or ()
    )
    ports = frozenset[int](each["port"] for each in found.get("ports") or () if "port" in each)
    return Slice(found["metadata"].get("labels", {}).get(SERVICE_LABEL, ""), ports, (*endpoints,))


def assignments(
    proxies: Sequence[Proxy], entries: Sequence[Entry], cluster_ips: Mapping[Name, str], slices: Mapping[Name, Slice]
) -> dict[str, Assignment]:
    """Return the cluster IPs of each service, also if it has none. The first of `cluster_ips` win if there are many."""
    indexes, homes = defaultdict[str, list[int]](list), defaultdict[str, set[str]](set)
    for proxy in proxies:
        indexes[proxy.service].append(proxy.create_index)
        homes[proxy.service].add(proxy.key.namespace)
    for entry in entries:
        indexes[entry.name].append(entry.create_index)
    routed = {entry.name for entry in entries if entry.kind in _ROUTING_KINDS}
    endpoints, addresses = _endpoints(proxies, slices), defaultdict[str, list[str]](list)
    for service, address in cluster_ips.items():
        has_routes = service.name in routed and homes[service.name] <= {service.namespace, ""}
        if address and (name := _destination(service.name, endpoints.get(service, ()), has_routes=has_routes)):
            addresses[name].append(address)
    return {name: Assignment(min(indexes[name]), (*addresses[name][:MOST_ADDRESSES],)) for name in sorted(indexes)}


def _endpoints(proxies: Iterable[Proxy], slices: Mapping[Name, Slice]) -> dict[Name, set[tuple[str, bool]]]:
    """Return the services of each Service's endpoints, and whether these are ready.

    The service is empty unless the slice leads to the pod's first port in the mesh.
    """
    by_pod = defaultdict[tuple[str, str], list[Proxy]](list)
    for proxy in proxies:
        by_pod[proxy.key.namespace, proxy.pod].append(proxy)
    found = defaultdict[Name, set[tuple[str, bool]]](set)
    for (namespace, _), each in slices.items():
        own = found[Name(namespace, each.service)]
        for pod, ready in each.endpoints:
            services = (proxy.service for proxy in by_pod.get((namespace, pod), ()) if proxy.port in each.ports)
            own.add((next(services, ""), ready))
    return found


def _destination(own_name: str, endpoints: Collection[tuple[str, bool]], *, has_routes: bool) -> str:
    """Return the service for a Service, if any. While its pods join the mesh, calls move when the first is ready."""
    all_in_mesh = all(name for name, _ in endpoints)
    names = {name for name, ready in endpoints if name and (ready or all_in_mesh)}
    if own_name in names or (has_routes and (names or not endpoints)):
        return own_name
    return names.pop() if len(names) == 1 else ""


def request_body(name: str, assignment: Assignment) -> Json:
    """Return the body for /v1/internal/service-virtual-ip."""
    return {"Service": name, "ManualVIPs": [*assignment.addresses]}


def fingerprint(assigned: Mapping[str, Assignment]) -> str:
    """Return the hash of all addresses. Services without any do not count, because Jobs come and go.

    The pods of every release must compute the same hash: during an update, each would undo one that it does not know.
    """
    named = sorted((name, each) for name, each in assigned.items() if each.addresses)
    lines = (b"%d %s" % (each.version, encoded(request_body(name, each))) for name, each in named)
    return hashlib.sha256(b"\n".join(lines)).hexdigest()[:32]
