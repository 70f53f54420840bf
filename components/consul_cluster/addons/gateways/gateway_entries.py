"""The gateways' config entries, and the settings that break a gateway: docs/how-to/addons/gateways.md. Pure."""

from collections.abc import Iterator
from typing import Any, NamedTuple

from consul_cluster.addons.catalog.settings import host_and_port
from consul_cluster.addons.config_entries.names import CERTIFICATE, KINDS, key_in, list_in, value_in
from consul_cluster.addons.gateways.names import TERMINATING_GATEWAY, gateway_service
from consul_cluster.addons.gateways.service_entries import ServiceEntries
from consul_cluster.addons.gateways.settings import GatewayListener, GatewayRoute, LinkedService
from consul_cluster.addons.mesh.names import STATUS_PORT
from consul_cluster.all_settings import Settings
from consul_cluster.basics.consul_versions import dotted
from consul_cluster.basics.image_references import tag_version
from consul_cluster.resources.consul.agent_config import HTTPS_PORT
from consul_cluster.settings import Problem
from consul_cluster.settings.problems import NOT_SHOWN
from consul_cluster.settings.validation_errors import as_path

ConfigEntry = dict[str, Any]

CERTIFICATE_FILES = (1, 19)
"""The first version of Consul whose API gateways read certificates from files."""


def secret_dir(port_or_service: int | str) -> str:
    """Return where a gateway mounts a Secret. The path lacks the Secret's name, so old pods work during a rollout."""
    return f"/consul/secrets/{port_or_service}"


def listener_name(gateway: str, listener: GatewayListener) -> str:
    """Return the name of a listener's certificate and TCP route, with which the names of its HTTP routes begin."""
    return f"{gateway}_{listener.port}"


def known_kinds(*images: str) -> list[str]:
    """Return the kinds of config entries that each image of Consul knows. An unknown version counts as new."""
    old = any(() < tag_version(image) < CERTIFICATE_FILES for image in images)
    return [kind for kind in KINDS if not old or kind != CERTIFICATE]


def gateway_entries(settings: Settings) -> Iterator[ConfigEntry]:
    """Yield the entries of all gateways, without intentions."""
    for name, gateway in settings.api_gateways.items():
        listeners = [_listener(name, listener) for listener in gateway.listeners]
        yield {"Kind": "api-gateway", "Name": gateway_service(name), "Listeners": listeners}
    for name, _, listener in settings.listeners():
        yield from _routes(name, listener)
        if listener.tls_secret:
            files = {"Certificate": "tls.crt", "PrivateKey": "tls.key"}
            paths = {key: f"{secret_dir(listener.port)}/{file}" for key, file in files.items()}
            yield {**_certificate(name, listener), **paths}
    if services := [_linked(name, link) for name, link in settings.terminating_gateway.items()]:
        yield {"Kind": "terminating-gateway", "Name": gateway_service(TERMINATING_GATEWAY), "Services": services}


def _linked(service: str, link: LinkedService) -> dict[str, str]:
    tls = {"SNI": link.server_name, "CAFile": f"{secret_dir(service)}/ca.crt"}
    return {"Name": service} | (tls if link.ca_secret else {})


def _certificate(gateway: str, listener: GatewayListener) -> dict[str, str]:
    return {"Kind": CERTIFICATE, "Name": listener_name(gateway, listener)}


def _listener(gateway: str, listener: GatewayListener) -> dict[str, Any]:
    plain = {"Name": _section(listener), "Port": listener.port, "Protocol": _protocol(listener)}
    return plain | ({"TLS": {"Certificates": [_certificate(gateway, listener)]}} if listener.tls_secret else {})


def _section(listener: GatewayListener) -> str:
    return f"port-{listener.port}"


def _protocol(listener: GatewayListener) -> str:
    return "tcp" if listener.service else "http"


def _routes(gateway: str, listener: GatewayListener) -> Iterator[ConfigEntry]:
    """Yield a listener's TCP route, or an HTTP route for each host. A change of one host writes no other's entry."""
    parent = {"Kind": "api-gateway", "Name": gateway_service(gateway), "SectionName": _section(listener)}
    name = listener_name(gateway, listener)
    if listener.service:
        yield {"Kind": "tcp-route", "Name": name, "Parents": [parent], "Services": [{"Name": listener.service}]}
    for host in dict.fromkeys(route.host for route in listener.routes):
        rules = [_rule(route) for route in listener.routes if route.host == host]
        own = f"{name}_{host.replace('.', '_').replace(':', '_')}".removesuffix("_")
        hosts = {"Hostnames": [host]} if host else {}
        yield {"Kind": "http-route", "Name": own, "Parents": [parent], "Rules": rules, **hosts}


def _rule(route: GatewayRoute) -> dict[str, Any]:
    rule = {"Matches": [{"Path": {"Match": "prefix", "Value": route.path}}], "Services": [{"Name": route.service}]}
    timeout = {"Filters": {"TimeoutFilter": {"RequestTimeout": f"{route.timeout_seconds}s"}}}
    return rule | (timeout if route.timeout_seconds else {})


def unusable_gateways(settings: Settings, running_image: str = "") -> Iterator[Problem]:
    """Yield a problem for each setting with which a gateway would not serve, or would expose the UI."""
    for fault in (
        *_missing(settings, running_image),
        *_listener_faults(settings),
        *_parent_faults(settings),
        *_ui_faults(settings),
    ):
        yield settings.problem(fault.field, fault.value, fault.reason, fault.path)


class _Fault(NamedTuple):
    field: str
    path: str
    value: object
    reason: str


def _missing(settings: Settings, running_image: str) -> Iterator[_Fault]:
    for field in ("api_gateways", "terminating_gateway", "mesh_gateway_address"):
        if getattr(settings, field) and not settings.mesh_namespaces:
            yield _Fault(
                field, "", NOT_SHOWN, "a gateway needs a mesh: set meshNamespaces (docs/how-to/addons/mesh.md)"
            )
    if settings.api_gateways and CERTIFICATE not in known_kinds(settings.image, running_image):
        yield _Fault(
            "api_gateways", "", NOT_SHOWN, f"they need Consul {dotted(CERTIFICATE_FILES)}: upgrade image first"
        )
    for name in (name for name in settings.gateway_pods if name not in settings.gateways):
        reason = f"the stack has no such gateway; it has {', '.join(settings.gateways) or 'none'}"
        yield _Fault("gateway_pods", as_path(name), NOT_SHOWN, reason)
    if address := settings.mesh_gateway_address:
        if not settings.exports:
            yield _Fault(
                "mesh_gateway_address", "", address, "no peer has exports, so there is no mesh gateway: add some"
            )
        for name in (name for name, peer in settings.peers.items() if peer.exports and peer.namespace):
            reason = f"the load balancer admits only addresses of peers: write them instead of peers.{name}.namespace"
            yield _Fault("mesh_gateway_address", "", address, reason)


def _listener_faults(settings: Settings) -> Iterator[_Fault]:
    entries = ServiceEntries(settings.config_entries)
    for _, path, listener in settings.listeners():
        if listener.port == STATUS_PORT:
            yield _Fault("api_gateways", f"{path}.port", listener.port, "Envoy has its metrics there: use another port")
        for place, service in listener.targets():
            if (found := entries.protocol(service) or "tcp") == _protocol(listener):
                continue
            entry = f"{{Kind: service-defaults, Name: {service}, Protocol: {_protocol(listener)}}}"
            remedy = {"http": "write routes for it", "tcp": "write it as the listener's service"}.get(found)
            reason = f"its protocol is {found}: put {entry} into configEntries{f', or {remedy}' if remedy else ''}"
            yield _Fault("api_gateways", path + place, service, reason)


def _parent_faults(settings: Settings) -> Iterator[_Fault]:
    """Yield the routes in `config_entries` that miss one of the stack's gateways. Consul would accept them."""
    sections = {(gateway_service(name), _section(listener)) for name, _, listener in settings.listeners()}
    known = sections | {(gateway, "") for gateway, _ in sections}
    others = {entry["Name"] for entry in settings.config_entries if entry["Kind"] == "api-gateway"}
    for index, entry in enumerate(settings.config_entries):
        for parent in list_in(entry, "Parents"):
            name, section = (str(value_in(parent, key) or "") for key in ("Name", "SectionName"))
            meant = name in settings.api_gateways.keys() - others or name.endswith(gateway_service(""))
            if meant and (name, section) not in known:
                listed = "; ".join(f"{{Name: {each}, SectionName: {port}}}" for each, port in sorted(sections))
                reason = f"apiGateways has no such parent; it has {listed or 'none'}"
                yield _Fault("config_entries", f"[{index}].{key_in(entry, 'Parents')}", parent, reason)


def _ui_faults(settings: Settings) -> Iterator[_Fault]:
    # Any name or address may lead to an agent, but only at this port.
    reason = f"port {HTTPS_PORT} has Consul's UI, to which no gateway may lead in production: use another"
    if settings.production and settings.gateways and HTTPS_PORT in settings.tracing.ports:
        yield _Fault("config_entries", "", NOT_SHOWN, f"{reason} in envoy_extra_static_clusters_json")
    for service in settings.terminating_gateway if settings.production else ():
        for index, address in enumerate(settings.external_services.get(service, ())):
            if host_and_port(address)[1] == HTTPS_PORT:
                yield _Fault("external_services", f"{as_path(service)}[{index}]", address, reason)
