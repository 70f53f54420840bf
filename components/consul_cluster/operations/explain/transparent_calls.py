"""Where a pod's transparent proxy sends the calls for a host, by the mesh sync's own functions."""

import json
import re
from collections.abc import Sequence
from ipaddress import ip_address
from typing import Any, NamedTuple

from consul_cluster.addons.config_entries.names import INTENTIONS, SERVICE_KINDS
from consul_cluster.addons.syncs.program.kubernetes import Name, name_of
from consul_cluster.addons.syncs.program.mesh.cluster_ips import destinations
from consul_cluster.addons.syncs.program.mesh.differences import (
    EXTERNAL,
    MANUAL,
    Difference,
    by_pod_address,
    differences,
    name_in_dns,
)
from consul_cluster.addons.syncs.program.mesh.mesh_state import (
    MeshState,
    Proxy,
    node_path,
    read_entry,
    read_proxies,
    read_service,
    read_slice,
)
from consul_cluster.addons.syncs.program.mesh.pods import OWN_NODES
from consul_cluster.operations.explain.facts import Json, Route, open_ports
from consul_cluster.operations.server import Server
from consul_cluster.operations.terminal import run

_CLOSED = Difference(
    "Calls bypass the mesh, and time out at a closed port",
    "Make the pods' consul-cluster/port a target port, or list the target port in consul-cluster/open-ports",
)


class Direct(NamedTuple):
    """A call that passes Envoy unchanged, and reaches a pod of the mesh. It fails unless these `ports` are open."""

    proxy: Proxy
    ports: Sequence[int]
    failure: Route


def mesh_state(server: Server, settings: Json) -> MeshState:
    """Return what the mesh sync reads. Raises OperationError if Kubernetes or Consul does not answer."""
    objects: list[dict[str, Any]] = []
    for namespace in settings["meshNamespaces"]:
        command = ["kubectl", f"--namespace={namespace}", "get", "services,endpointslices", "--output=json"]
        objects += json.loads(run(command, timeout_seconds=server.timeout_seconds))["items"]
    nodes = [each["Node"] for each in server.call(f"catalog/nodes?stale&{OWN_NODES}")]
    paths = {node: f"{node_path(node)}&stale" for node in nodes}
    kinds = [f"config/{kind}?stale" for kind in (*SERVICE_KINDS, INTENTIONS)]
    answers = server.prefetch(*kinds, *paths.values())
    return MeshState(
        [proxy for node, path in paths.items() for proxy in read_proxies(node, answers.call(path))],
        [read_entry(each) for path in kinds for each in answers.call(path)],
        {name_of(each): read_service(each) for each in objects if each["kind"] == "Service"},
        {name_of(each): read_slice(each) for each in objects if each["kind"] != "Service"},
    )


def judged(server: Server, found: Route | Direct) -> Route:
    """Return a route as it is, and judge a direct call by the pod's open ports."""
    if isinstance(found, Route):
        return found
    if {*found.ports} <= {*open_ports(server, found.proxy.key.namespace, found.proxy.pod)}:
        return Route("", f"calls go to the open ports {[*found.ports]}, without mutual TLS")
    return found.failure


def host_route(state: MeshState, namespace: str, host: str, port: int | None) -> Route | Direct:
    """Return the route of a call from a pod in a namespace. Pure."""
    aliases: set[Name] = set()
    while (name := _service_name(state, namespace, host)) and state.services[name].external_name:
        if name in aliases:
            return Route("", f"the ExternalName Service {name.name} leads to itself", "Correct its externalName")
        aliases.add(name)
        host = state.services[name].external_name.removesuffix(".")
    if name:
        return service_route(state, name, port, host)
    if virtual := re.match(r"([^.]+)\.virtual\.", host):
        return Route(virtual[1], f"{host} has the virtual IP of {virtual[1]}", port=port, is_virtual=True)
    named = name_in_dns(host)
    if proxy := next((each for each in state.proxies if named == each.service or host == each.address), None):
        return Direct(proxy, [port or proxy.port], _route("", host, [by_pod_address(proxy.service)]))
    if named or aliases or _is_address(host):
        return Route("", f"{host} is no Service and no pod of the mesh, so calls pass Envoy unchanged")
    return _best_route(state, host.partition(".")[0])._replace(port=port)


def _best_route(state: MeshState, service: str) -> Route:
    """Return the route to a service in Consul. One Service that works is enough."""
    found = destinations(state)
    own = differences(state, found)
    routes = (
        _route(service, _title(name), [each for each in own.get(name, ()) if each != EXTERNAL])
        for name, destination in found.items()
        if destination == service
    )
    return min(routes, key=lambda each: bool(each.remedy), default=Route(service, ""))


def _is_address(host: str) -> bool:
    try:
        return bool(ip_address(host))
    except ValueError:
        return False


def _service_name(state: MeshState, namespace: str, host: str) -> Name | None:
    """Return the Service with this address, or with this name in the DNS of a pod in the namespace."""
    found = re.fullmatch(r"([^.]+)(?:\.([^.]+)(?:\.svc(?:\..*)?)?)?", host)
    if found and (name := Name(found[2] or namespace, found[1])) in state.services:
        return name
    # The name of a StatefulSet's pod is below that of its headless Service.
    below = re.fullmatch(r"[^.]+\.([^.]+)(?:\.([^.]+)(?:\.svc(?:\..*)?)?)?", host)
    if below and (headless := state.services.get(name := Name(below[2] or namespace, below[1]))):
        return None if headless.cluster_ips else name
    return next((name for name, each in state.services.items() if host in each.cluster_ips + each.external_ips), None)


def service_route(state: MeshState, name: Name, port: int | None = None, host: str = "") -> Route | Direct:
    """Return the route of the calls for a Service: by default, at all of its ports and addresses. Pure."""
    service, found, endpoints = state.services[name], destinations(state), state.endpoints_of[name]
    keys = [key for key, number in service.ports.items() if port in (None, number)]
    if port and not keys and service.cluster_ips:
        remedy = f"Call one of its ports: {[*service.ports.values()]}"
        return Route("", f"{_title(name)} has no TCP port {port}", remedy)
    own = [each for each in differences(state, found).get(name, ()) if port is None or each.port in (None, port)]
    if is_external := host in service.external_ips:
        own = [each for each in own if each == EXTERNAL]
    elif host:
        own = [each for each in own if each != EXTERNAL]
    if name in found and not is_external:
        return _route(found[name], _title(name), own)
    for proxy, _, ports in endpoints:
        if proxy:
            targets = [ports[key] for key in keys if key in ports] if service.cluster_ips or not port else [port]
            return Direct(proxy, targets or [proxy.port], _route("", _title(name), own or [_CLOSED]))
    if own:
        return _route("", _title(name), own)
    if any(each.ready for each in endpoints):
        return Route("", f"{_title(name)} leads to no pod of the mesh, so calls pass Envoy unchanged")
    return Route("", f"{_title(name)} has no ready endpoint", "Check its selector, and make a pod ready")


def _title(name: Name) -> str:
    return f"the Service {name.namespace}/{name.name}"


def _route(service: str, title: str, own: Sequence[Difference]) -> Route:
    if not own:
        return Route(service, f"{title} leads to {service}")
    remedies = dict.fromkeys(each.remedy for each in own)
    return Route(service, f"{title}: {'. '.join(each.text for each in own)}", f"{'. '.join(remedies)}: {MANUAL}")
