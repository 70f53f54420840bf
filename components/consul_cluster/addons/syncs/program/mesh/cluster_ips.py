"""Which service in Consul gets the cluster IP of each Service. Pure."""

import hashlib
from collections import Counter, defaultdict
from collections.abc import Mapping
from typing import NamedTuple

from ..client import Json, encoded
from ..kubernetes import Name
from .mesh_state import MeshState

# MaximumManualVIPsPerService in Consul's agent/consul/internal_endpoint.go.
MOST_ADDRESSES = 8

_ROUTING_KINDS = ("service-router", "service-splitter", "service-resolver")


class Assignment(NamedTuple):
    """A service's cluster IPs. Consul forgets them with its last instance and entry; `version` then changes."""

    version: int
    addresses: tuple[str, ...]


def destinations(state: MeshState) -> dict[Name, str]:
    """Return the service in Consul for each Service that has one, unless traffic could reach a wrong pod."""
    found = ((name, service_behind(name, state)) for name, service in state.services.items() if service.cluster_ips)
    return {name: service for name, service in found if service and not state.leaves_out_pods(name, service)}


def service_behind(name: Name, state: MeshState) -> str:
    """Return the service for a Service, if any. While its pods join the mesh, traffic moves once one is ready."""
    endpoints = state.endpoints_of[name]
    selected = [(each.service, each.ready) for each in endpoints]
    counts = Counter(service for service, ready in selected if service and ready)
    if not counts and all(service for service, _ in selected):
        counts = Counter(service for service, _ in selected)
    if name.name in counts or (_has_routes(name, state) and (counts or not endpoints)):
        return name.name
    if len(counts) <= 1:
        return next(iter(counts), "")

    def rank(service: str) -> tuple[bool, int, int]:
        oldest = min(proxy.create_index for proxy in state.proxies_of[service])
        return state.has_transparent_caller(service), counts[service], -oldest

    # An address can route to only one service. Without one, all connections would fail.
    return max(sorted(counts), key=rank)


def _has_routes(name: Name, state: MeshState) -> bool:
    """Return whether an entry routes the traffic for a Service's name, and no other namespace has pods of this name.

    A team's entry does not capture a Service that selects pods in another namespace.
    """
    teams = [entry.team for entry in state.entries_of[name.name] if entry.kind in _ROUTING_KINDS]
    routed = any(team in ("", name.namespace) or not state.services[name].has_selector for team in teams)
    return routed and all(proxy.key.namespace in (name.namespace, "") for proxy in state.proxies_of[name.name])


def assignments(state: MeshState, found: Mapping[Name, str]) -> dict[str, Assignment]:
    """Return the cluster IPs of each service, also if it has none. `found` is the result of `destinations`."""
    addresses = defaultdict[str, list[str]](list)
    for name, destination in found.items():
        addresses[destination].append(state.services[name].cluster_ips[0])

    def version(name: str) -> int:
        return min(each.create_index for each in (*state.proxies_of[name], *state.entries_of[name]))

    names = {proxy.service for proxy in state.proxies} | ({entry.name for entry in state.entries} - {"*"})
    return {name: Assignment(version(name), (*addresses[name][:MOST_ADDRESSES],)) for name in sorted(names)}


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
