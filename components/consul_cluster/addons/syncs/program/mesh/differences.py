"""Where a transparent call does not do what its Service says: docs/how-to/addons/transparent-proxy.md. Pure.

The mesh sync reports these differences in Events, and `explain` fails at them.
"""

import re
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from typing import NamedTuple

from ..kubernetes import Name
from .cluster_ips import MOST_ADDRESSES
from .mesh_state import Endpoint, MeshState, Service

MANUAL = "docs/how-to/addons/transparent-proxy.md"

# scripts/redirect.sh leaves it out.
_DNS_PORT = 53

_MOST_NAMES = 3

_OPEN_PORT = "give the pods another port in consul-cluster/open-ports, and that port a Service of its own"
_NEAR = f"Remove it. For calls that must stay near the caller, {_OPEN_PORT}"

# What happens despite each of a Service's `options`, and the remedy. The other options are about zones.
_OPTIONS = {
    "sessionAffinity": (
        "the calls of one pod go to any pod",
        "Give the service Protocol http, and a service-resolver whose LoadBalancer hashes the SourceIP",
    ),
    "internalTrafficPolicy": ("calls go to the pods of all nodes", _NEAR),
    "publishNotReadyAddresses": (
        "only healthy instances get calls",
        "Remove it, and give the pods consul-cluster/check: tcp, with which they get calls while they are not ready",
    ),
}
_ZONES = ("calls go to the pods of all zones", _NEAR)


class Difference(NamedTuple):
    """What happens to a call, and the way that works. `port` is the Service's port, if only that one is affected."""

    text: str
    remedy: str
    port: int | None = None


# They cannot be virtual IPs: several Services, or a node, may share such an address.
EXTERNAL = Difference(
    "Calls for a node port, a load balancer or an external IP bypass the mesh, and time out unless the port is open",
    f"Call the cluster IP of a Service with the type ClusterIP. For calls from outside, {_OPEN_PORT}",
)


def differences(state: MeshState, destinations: Mapping[Name, str]) -> dict[Name, list[Difference]]:
    """Return the differences of each Service that has any, whether or not anybody calls it."""
    ready = {each.proxy.key for own in state.endpoints_of.values() for each in own if each.proxy and each.ready}
    serving = {
        service: {
            Name(each.key.namespace, each.pod) for each in state.proxies_of[service] if each.key in ready and each.port
        }
        for service in {*destinations.values()}
    }
    found, counts = dict[Name, list[Difference]](), Counter[str]()
    for name, service in state.services.items():
        destination, endpoints = destinations.get(name, ""), state.endpoints_of[name]
        own = [*_of_address(service, endpoints, state), *_of_ports(service, destination, endpoints)]
        if destination:
            counts[destination] += 1
            own += _of_count(destination, counts[destination])
            own += _of_selector(destination, endpoints, serving[destination], state)
            own += _of_options(service, destination, state)
        if own:
            found[name] = [*dict.fromkeys(own)]
    return found


def is_called(name: Name, destination: str, state: MeshState) -> bool:
    """Return whether a pod may call a Service through its transparent proxy."""
    selected = {each.proxy.service for each in state.endpoints_of[name] if each.proxy}
    services = {destination, name_in_dns(state.services[name].external_name), *selected} - {""}
    return any(state.transparent_callers(service) for service in services)


def by_pod_address(service: str) -> Difference:
    """Return the difference for a name whose DNS records are the addresses of a service's pods."""
    return Difference(
        "Calls go to the pods' addresses, so they bypass the mesh, and time out unless the port is open",
        f"Call a Service with a cluster IP, or list {service} in the caller's consul-cluster/upstreams",
    )


def name_in_dns(host: str) -> str:
    """Return the service of a name such as TAG.SERVICE.service.consul, or an empty string."""
    found = re.search(r"([^.]+)\.service\.", host)
    return found[1] if found else ""


def _of_address(service: Service, endpoints: Iterable[Endpoint], state: MeshState) -> Iterator[Difference]:
    if (named := name_in_dns(service.external_name)) and state.proxies_of[named]:
        yield by_pod_address(named)
    proxy = next((each.proxy for each in endpoints if each.proxy and each.service), None)
    if proxy and service.is_exposed:
        yield EXTERNAL
    if proxy and not service.cluster_ips:
        yield by_pod_address(proxy.service)
    elif proxy and [":" in each for each in service.cluster_ips] != [":" in proxy.address]:
        family = "IPv6" if ":" in proxy.address else "IPv4"
        yield Difference(
            f"Only the first cluster IP leads into the mesh, and only if it is an {family} address",
            f"Set ipFamilyPolicy to SingleStack, and ipFamilies to [{family}]",
        )


def _of_ports(service: Service, destination: str, endpoints: Iterable[Endpoint]) -> Iterator[Difference]:
    """Yield the ports that do not lead to their targets. Consul looks only at a call's address."""
    for endpoint in endpoints:
        for key, target in endpoint.ports.items():
            proxy, port = endpoint.proxy, service.ports.get(key)
            if not (proxy and port):
                continue
            effect = f"reach the pods' port {proxy.port}, not {target}" if destination else "time out"
            if target in proxy.other_ports:
                listed = f"{proxy.service}:{proxy.port}, {proxy.service}:{target}"
                remedy = f"List {listed} in the caller's consul-cluster/upstreams, and call {proxy.service}:{target}"
                yield Difference(f"Calls for the port {port} {effect}", remedy, port)
            elif target != proxy.port and endpoint.service and destination:
                remedy = f"Move the port {port} to a Service of its own, and list {target} in consul-cluster/open-ports"
                yield Difference(f"Calls for the port {port} {effect}", remedy, port)
            elif target == proxy.port and port == _DNS_PORT:
                yield Difference(f"Calls for the port {port} bypass the mesh", "Give the Service another port", port)


def _of_count(destination: str, position: int) -> Iterator[Difference]:
    if position > MOST_ADDRESSES:
        yield Difference(
            f"Calls time out, because {MOST_ADDRESSES} other Services lead to {destination}, and Consul allows no more",
            "Call one of those, or delete one",
        )


def _of_selector(
    destination: str, endpoints: Iterable[Endpoint], serving: set[Name], state: MeshState
) -> Iterator[Difference]:
    """Yield the differences between the pods that a Service selects, and those that get its calls."""
    if not (endpoints := [*endpoints]):
        return
    selected = {Name(each.proxy.key.namespace, each.proxy.pod) for each in endpoints if each.proxy}
    if serving - selected:
        yield Difference(
            f"Calls also reach pods that the Service does not select, because they too are the service {destination}",
            f"Select all pods of {destination}, and choose among them with a service-resolver, as for blue and green. "
            "Or give the others a ServiceAccount of their own",
        )
    ready = {each.service for each in endpoints if each.ready}
    if missed := sorted(ready - {""} - _reached(destination, state)):
        yield Difference(
            f"All calls go to the service {destination}, and none to the pods of {', '.join(missed[:_MOST_NAMES])}",
            "Give all pods one ServiceAccount, or add a service-splitter with the Service's name, as for a canary",
        )
    if "" in ready:
        yield Difference(
            "Some selected pods get no calls: they are outside the mesh, or consul-cluster/port is no target port",
            "Give all pods the same annotations, or leave these out of the selector",
        )
    if destination in state.transparent_callers(destination):
        yield Difference(
            f"Calls from the pods of {destination} time out: a transparent proxy does not lead to its own service",
            f"Add {destination}:PORT to their consul-cluster/upstreams",
        )


def _reached(service: str, state: MeshState) -> set[str]:
    """Return a service, and those to which its routers, splitters and resolvers send calls."""
    found = [service]
    for name in found:
        found += {target for entry in state.entries_of[name] for target in entry.targets} - {*found}
    return {*found}


def _of_options(service: Service, destination: str, state: MeshState) -> Iterator[Difference]:
    for key, value in service.options.items():
        if key != "sessionAffinity" or not any(entry.hashes_source_ip for entry in state.entries_of[destination]):
            effect, remedy = _OPTIONS.get(key, _ZONES)
            yield Difference(f"Despite {key} = {value}, {effect}", remedy)
