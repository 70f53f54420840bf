"""Where transparent traffic does not do what its Service says: docs/how-to/addons/transparent-proxy.md. Pure.

The mesh sync reports these differences in Events, and `explain` fails at them.
"""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from ..kubernetes import Name
from .cluster_ips import MOST_ADDRESSES, service_behind
from .mesh_state import Endpoint, MeshState, Service

MANUAL = "docs/how-to/addons/transparent-proxy.md"

# scripts/redirect.sh leaves it out.
_DNS_PORT = 53

_MOST_NAMES = 3

_OPEN_PORT = "give the pods another port in consul-cluster/open-ports, and that port a Service of its own"
_NEAR = f"Remove {{}}. For traffic that must stay near the caller, {_OPEN_PORT}"

# What happens despite each of a Service's `options`, and the remedy for that key. The other options are about zones.
_OPTIONS = {
    "sessionAffinity": (
        "the connections of one pod go to any pod",
        "Give the service Protocol http, and a service-resolver whose LoadBalancer hashes the SourceIP",
    ),
    "internalTrafficPolicy": ("traffic goes to the pods of all nodes", _NEAR),
    "publishNotReadyAddresses": (
        "only healthy instances get traffic",
        "Remove {}, and give the pods consul-cluster/check: tcp, so that they get traffic while they are not ready",
    ),
}
_ZONES = ("traffic goes to the pods of all zones", _NEAR)


class Difference(NamedTuple):
    """What happens to a connection, and the remedy. `port` is the Service's port, if only that one is affected."""

    text: str
    remedy: str
    port: int | None = None


# External addresses cannot be virtual IPs: several Services, or a node, may share one.
EXTERNAL = Difference(
    "Connections to a node port, a load balancer or an external IP bypass the mesh, and time out",
    f"Use the cluster IP of a Service with the type ClusterIP. For traffic from outside, {_OPEN_PORT}",
)


def differences(state: MeshState, destinations: Mapping[Name, str]) -> dict[Name, list[Difference]]:
    """Return the differences of each Service that has any, whether or not anybody uses it."""
    found, counts = dict[Name, list[Difference]](), Counter[str]()
    for name, service in state.services.items():
        destination, endpoints = destinations.get(name, ""), state.endpoints_of[name]
        own = [*_of_address(service, endpoints, state), *_of_ports(service, destination, endpoints, state)]
        if destination:
            counts[destination] += 1
            own += _too_many_services(destination, counts[destination])
            own += _of_selector(destination, endpoints, state)
            own += _of_options(service, destination, state)
        elif service.cluster_ips and (partial := service_behind(name, state)):
            own += _of_partial_service(partial, endpoints, state)
        if own:
            found[name] = [*dict.fromkeys(own)]
    return found


def is_called(name: Name, destination: str, state: MeshState) -> bool:
    """Return whether a pod may connect to a Service through its transparent proxy."""
    selected = {each.proxy.service for each in state.endpoints_of[name] if each.proxy}
    services = {destination, state.service_in_dns(state.services[name].external_name), *selected} - {""}
    return any(state.has_transparent_caller(service) for service in services)


def by_pod_address(service: str) -> Difference:
    """Return the difference for a name whose DNS records are the addresses of a service's pods."""
    return Difference(
        "Connections go to the pods' addresses, so they bypass the mesh, and time out at a closed port",
        f"Use a Service with a cluster IP, or list {service} in the caller's consul-cluster/upstreams",
    )


def _of_address(service: Service, endpoints: Sequence[Endpoint], state: MeshState) -> Iterator[Difference]:
    """Yield the addresses of a Service that do not route into the mesh."""
    named = state.service_in_dns(service.external_name)
    if any(each.port and each.port not in state.open_ports_of[each.key] for each in state.proxies_of[named]):
        yield by_pod_address(named)
    meshed = (each.proxy for each in endpoints if each.proxy and each.service)
    if not (proxy := next((each for each in meshed if each.port not in state.open_ports_of[each.key]), None)):
        return
    if service.is_exposed:
        yield EXTERNAL
    if not service.cluster_ips:
        text, remedy, _ = by_pod_address(proxy.service)
        yield Difference(text, f"{remedy}. If nobody connects to this Service, remove its ports")
    elif [":" in each for each in service.cluster_ips] != [":" in proxy.address]:
        family = "IPv6" if ":" in proxy.address else "IPv4"
        yield Difference(
            f"Only the first cluster IP routes into the mesh, and only if it is an {family} address",
            f"Set ipFamilyPolicy to SingleStack, and ipFamilies to [{family}]",
        )


def _of_ports(
    service: Service, destination: str, endpoints: Sequence[Endpoint], state: MeshState
) -> Iterator[Difference]:
    """Yield the ports that do not route to their targets. Consul looks only at a connection's address."""
    if destination and not endpoints and len(service.ports) > 1:
        yield Difference("Connections to all ports reach the pods' first port", "Keep one port")
    for endpoint in endpoints:
        if not (proxy := endpoint.proxy) or (destination and not endpoint.service):
            continue
        for port, target in ((port, endpoint.ports.get(key)) for key, port in service.ports.items()):
            is_open = target in state.open_ports_of[proxy.key]
            if target == proxy.port and port == _DNS_PORT and not is_open:
                text = f"Connections to the port {port} bypass the mesh"
                yield Difference(text, "Give the Service another port", port)
            if target is None or target == proxy.port or (is_open and not destination):
                continue
            if target in proxy.other_ports:
                listed = f"{proxy.service}:{proxy.port}, {proxy.service}:{target}"
                remedy = f"List {listed} in the caller's consul-cluster/upstreams, and use {proxy.service}:{target}"
            elif destination:
                opening = "" if is_open else f", and list {target} in consul-cluster/open-ports"
                remedy = f"Move the port {port} to a Service of its own{opening}"
            else:
                remedy = f"Correct the targetPort, or list {target} in consul-cluster/port or consul-cluster/open-ports"
            effect = f"reach the pods' port {proxy.port}, not" if destination else "time out at the closed port"
            yield Difference(f"Connections to the port {port} {effect} {target}", remedy, port)


def _too_many_services(destination: str, position: int) -> Iterator[Difference]:
    if position > MOST_ADDRESSES:
        yield Difference(
            f"Connections time out, because {MOST_ADDRESSES} other Services route to {destination}, "
            "and Consul allows no more",
            "Use one of those, or delete one",
        )


def _of_partial_service(service: str, endpoints: Sequence[Endpoint], state: MeshState) -> Iterator[Difference]:
    if any(each.proxy and each.proxy.port not in state.open_ports_of[each.proxy.key] for each in endpoints):
        yield Difference(
            f"Connections time out, because the mesh cannot follow the selector: other pods are {service} too",
            f"Select all pods of {service}, and choose among them with a service-resolver, as for blue and green. "
            "Or give the others a ServiceAccount of their own",
        )


def _of_selector(destination: str, endpoints: Sequence[Endpoint], state: MeshState) -> Iterator[Difference]:
    """Yield the pods that a Service selects, and that get none of its traffic."""
    if not endpoints:
        return
    ready = {each.service for each in endpoints if each.ready}
    if missed := sorted(ready - {""} - _reached(destination, state)):
        yield Difference(
            f"All traffic goes to the service {destination}, and none to the pods of {', '.join(missed[:_MOST_NAMES])}",
            "Give all pods one ServiceAccount, or add a service-splitter with the Service's name, as for a canary",
        )
    if "" in ready:
        yield Difference(
            "Some selected pods get no traffic: they are outside the mesh, "
            "or no targetPort is their consul-cluster/port",
            "Give all pods the same annotations, or leave these out of the selector",
        )
    if state.calls_transparently(destination, destination):
        yield Difference(
            f"Connections from the pods of {destination} time out: "
            "a transparent proxy does not route to its own service",
            f"Add {destination}:PORT to their consul-cluster/upstreams",
        )


def _reached(service: str, state: MeshState) -> set[str]:
    """Return a service, and those to which its routers, splitters and resolvers send traffic."""
    found = [service]
    for name in found:
        found += {target for entry in state.entries_of[name] for target in entry.targets} - {*found}
    return {*found}


def _of_options(service: Service, destination: str, state: MeshState) -> Iterator[Difference]:
    # Consul accepts the hash for every protocol, and applies it only to HTTP requests.
    hashes = any(entry.hashes_source_ip for entry in state.entries_of[destination])
    for key, value in service.options.items():
        if not (key == "sessionAffinity" and hashes and state.protocol_of(destination) != "tcp"):
            effect, remedy = _OPTIONS.get(key, _ZONES)
            yield Difference(f"Despite {key} = {value}, {effect}", remedy.format(key))
