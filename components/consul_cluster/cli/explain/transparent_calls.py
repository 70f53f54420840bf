"""Where a pod's transparent proxy sends the calls for a host, by the mesh sync's own functions."""

import re
from collections.abc import Iterable, Sequence
from typing import Any

from consul_cluster.addons.config_entries.names import INTENTIONS, PROXY_DEFAULTS, SERVICE_KINDS
from consul_cluster.addons.syncs.program.kubernetes import Name, name_of
from consul_cluster.addons.syncs.program.mesh.cluster_ips import destinations
from consul_cluster.addons.syncs.program.mesh.differences import (
    EXTERNAL,
    MANUAL,
    Difference,
    by_pod_address,
    differences,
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
from consul_cluster.addons.syncs.program.teams.checks import ignored_options
from consul_cluster.cli.explain.facts import Json, Route
from consul_cluster.cli.server import Server

_SERVICE_NAME = re.compile(r"([^.]+)(?:\.([^.]+)(?:\.svc(?:\..*)?)?)?")


def mesh_state(server: Server, settings: Json) -> MeshState:
    """Return what the mesh sync reads. Raises OperationError if Kubernetes or Consul does not answer."""
    objects: list[dict[str, Any]] = []
    for namespace in settings["meshNamespaces"]:
        objects += server.objects("services,endpointslices", f"--namespace={namespace}")
    nodes = [each["Node"] for each in server.call(f"catalog/nodes?stale&{OWN_NODES}")]
    paths = {node: f"{node_path(node)}&stale" for node in nodes}
    kinds = [f"config/{kind}?stale" for kind in (PROXY_DEFAULTS, *SERVICE_KINDS, INTENTIONS)]
    answers = server.prefetch(*kinds, *paths.values())
    return MeshState(
        [proxy for node, path in paths.items() for proxy in read_proxies(node, answers.call(path))],
        [read_entry(each) for path in kinds for each in answers.call(path)],
        {name_of(each): read_service(each) for each in objects if each["kind"] == "Service"},
        {name_of(each): read_slice(each) for each in objects if each["kind"] != "Service"},
        settings.get("domain", "consul"),
    )


def bad_option(entries: Iterable[dict[str, Any]], caller: str, service: str) -> tuple[str, str] | None:
    """Return the text and the remedy for an option that does not work in a transparent call to a service. Pure."""
    owners = {"DialedDirectly": service, "OutboundListenerPort": caller}
    for entry in entries:
        given: Json = entry.get("TransparentProxy") or {}
        own = [key for key in owners if entry["Kind"] == PROXY_DEFAULTS or entry["Name"] == owners[key]]
        for problem in ignored_options({"TransparentProxy": {key: given[key] for key in own if key in given}}):
            text, _, remedy = problem.partition(". ")
            return f"{entry['Kind']}/{entry['Name']}: {text}", remedy
    return None


def host_route(state: MeshState, namespace: str, host: str, port: int | None) -> Route:
    """Return the route of a call from a pod in a namespace. Pure."""
    aliases: set[Name] = set()
    while (name := _service_name(state, namespace, host)) and state.services[name].external_name:
        if name in aliases:
            return Route("", f"the ExternalName Service {name.name} points to itself", "Correct its externalName")
        aliases.add(name)
        host = state.services[name].external_name.removesuffix(".")
    if name:
        return service_route(state, name, port, host)
    if virtual := re.fullmatch(rf"([^.]+)\.virtual\.(?:.+\.)?{re.escape(state.domain)}", host):
        return Route(virtual[1], f"{host} has the virtual IP of {virtual[1]}", port=port, is_virtual=True)
    named = state.service_in_dns(host)
    if proxy := next((each for each in state.proxies if named == each.service or host == each.address), None):
        return _direct(state, proxy, host, [port or proxy.port], [by_pod_address(proxy.service)])
    if "." not in host:
        return _best_route(state, host)._replace(port=port)
    if (found := _SERVICE_NAME.fullmatch(host)) and any(each.namespace == found[2] for each in state.services):
        return Route("", f"there is no Service {found[2]}/{found[1]}", f"List them: kubectl -n {found[2]} get services")
    return Route("", f"{host} is no Service and no pod of the mesh, so connections pass Envoy unchanged")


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


def _service_name(state: MeshState, namespace: str, host: str) -> Name | None:
    """Return the Service with this address, or with this name in the DNS of a pod in the namespace."""
    if (found := _SERVICE_NAME.fullmatch(host)) and (name := Name(found[2] or namespace, found[1])) in state.services:
        return name
    # The name of a StatefulSet's pod is below that of its headless Service.
    below = _SERVICE_NAME.fullmatch(host.partition(".")[2])
    if below and (headless := state.services.get(name := Name(below[2] or namespace, below[1]))):
        return None if headless.cluster_ips else name
    return next((name for name, each in state.services.items() if host in each.cluster_ips + each.external_ips), None)


def service_route(state: MeshState, name: Name, port: int | None = None, host: str = "") -> Route:
    """Return the route of the calls for a Service: by default, at all of its ports and addresses. Pure."""
    service, found, endpoints = state.services[name], destinations(state), state.endpoints_of[name]
    keys = [key for key, number in service.ports.items() if port in (None, number)]
    if port and not keys and service.cluster_ips:
        remedy = f"Connect to one of its ports: {[*service.ports.values()]}"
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
            failure = own or [by_pod_address(proxy.service)]
            return _direct(state, proxy, _title(name), targets or [proxy.port], failure)
    if own:
        return _route("", _title(name), own)
    if any(each.ready for each in endpoints):
        return Route("", f"{_title(name)} routes to no pod of the mesh, so connections pass Envoy unchanged")
    return Route("", f"{_title(name)} has no ready endpoint", "Check its selector, and make a pod ready")


def _direct(state: MeshState, proxy: Proxy, title: str, ports: Sequence[int], failure: Sequence[Difference]) -> Route:
    """Return the route of a call that passes Envoy unchanged, and reaches a pod of the mesh at these ports."""
    if {*ports} <= state.open_ports_of[proxy.key]:
        return Route(proxy.service, f"{title} routes to the open ports {[*ports]}, without mutual TLS", is_direct=True)
    return _route(proxy.service, title, failure)._replace(is_direct=True)


def _title(name: Name) -> str:
    return f"the Service {name.namespace}/{name.name}"


def _route(service: str, title: str, own: Sequence[Difference]) -> Route:
    if not own:
        return Route(service, f"{title} routes to {service}")
    remedies = dict.fromkeys(each.remedy for each in own)
    return Route(service, f"{title}: {'. '.join(each.text for each in own)}", f"{'. '.join(remedies)}: {MANUAL}")
