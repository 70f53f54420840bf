"""What Consul's gateways cannot do, as warnings that name a way that works: docs/how-to/addons/gateways.md. Pure."""

import re
from collections.abc import Iterable, Iterator

from consul_cluster.addons.catalog.settings import host_and_port
from consul_cluster.addons.gateways.gateway_entries import gateway_entries
from consul_cluster.addons.gateways.http_routes import routed_services
from consul_cluster.addons.gateways.names import gateway_name
from consul_cluster.addons.gateways.service_entries import DEFAULT_SECONDS, ServiceEntries, in_words
from consul_cluster.all_settings import Settings
from consul_cluster.basics.identity import PROJECT
from consul_cluster.basics.naming import Naming
from consul_cluster.settings import ObjectMetadata
from consul_cluster.settings.kubernetes_syntax import is_ip


def gateway_warnings(naming: Naming, settings: Settings) -> Iterator[str]:
    """Yield the warnings. They are not refusals, because a gateway with such settings still serves."""
    entries = ServiceEntries(settings.config_entries)
    for warning in (
        *_of_routes(settings, entries),
        *_of_load_balancers(naming, settings),
        *_of_proxies(settings),
        *_of_links(settings, entries),
    ):
        yield f"{PROJECT}:{warning}"


def wrong_host(service: str, addresses: Iterable[str], entries: ServiceEntries, *, tls: bool) -> tuple[str, str] | None:
    """Return why a web server behind the terminating gateway would get a wrong Host, and what to do; or None."""
    hosts = [host for host, port in map(host_and_port, addresses) if not is_ip(host) and (tls or port == 80)]
    if not hosts or entries.protocol(service):
        return None
    entry = f"{{Kind: service-defaults, Name: {service}, Protocol: http}}"
    return (
        f"{service} has no protocol, so HTTP requests keep the caller's Host instead of {hosts[0]}",
        f"Put {entry} into configEntries. If it is not an HTTP server, write Protocol: tcp",
    )


def _of_routes(settings: Settings, entries: ServiceEntries) -> Iterator[str]:
    shown = () if "configEntries" in settings.secrets else settings.config_entries
    for service in filter(entries.has_router, routed_services([*shown, *gateway_entries(settings)], settings)):
        yield (
            f"configEntries: Consul's API gateway ignores the service-router of {service}, so visitors get only its "
            "default destination. For the others, write an http-route: docs/how-to/addons/gateways.md, Routers"
        )
    for _, path, listener in settings.listeners():
        for index, route in enumerate(listener.routes):
            limit, key = entries.local_timeout(route.service), "LocalRequestTimeoutMs in its service-defaults"
            if route.service in settings.terminating_gateway:
                limit, key = entries.resolver_timeout(route.service), "RequestTimeout in its service-resolver"
            if route.timeout_seconds and route.timeout_seconds > (limit := limit or DEFAULT_SECONDS):
                yield (
                    f"apiGateways{path}.routes[{index}].timeoutSeconds = {route.timeout_seconds}: the Envoy in front "
                    f"of {route.service} ends a request after {in_words(limit)}. Raise {key}"
                )


def _of_load_balancers(naming: Naming, settings: Settings) -> Iterator[str]:
    for name in (gateway_name(naming, each) for each in settings.api_gateways):
        annotations = settings.service_metadata.get(name, ObjectMetadata()).annotations.items()
        if any(re.search("proxy.?protocol[^=]*=(?!false|none)", f"{key}={value}") for key, value in annotations):
            yield (
                f"serviceMetadata.{name}: Consul's API gateway cannot read the PROXY protocol. Let the load balancer "
                "keep the visitor's address, or send X-Forwarded-For: "
                "docs/how-to/addons/gateways.md, The visitor's address"
            )


def _of_proxies(settings: Settings) -> Iterator[str]:
    for name, gateway in settings.api_gateways.items():
        for network in (each for each in gateway.trusted_proxies if each.endswith("/0")):
            yield (
                f"apiGateways.{name}.trustedProxies: with {network}, a visitor who bypasses the proxy can choose its "
                "address. List only the proxy's networks"
            )
        if gateway.trusted_proxies and gateway.external_traffic_policy == "Cluster":
            yield (
                f"apiGateways.{name}.externalTrafficPolicy = Cluster: requests through a node get the node's address, "
                "so trustedProxies cannot tell the proxy from others. Write Local"
            )


def _of_links(settings: Settings, entries: ServiceEntries) -> Iterator[str]:
    for service, link in settings.terminating_gateway.items():
        addresses = settings.external_services.get(service, ())
        if problem := wrong_host(service, addresses, entries, tls=bool(link.ca_secret)):
            yield f"terminatingGateway.{service}: {'. '.join(problem)}"
        if len(addresses) > 1 and not all(is_ip(host_and_port(address)[0]) for address in addresses):
            yield (
                f"externalServices.{service}: the terminating gateway connects to only one host name of a service, and "
                "then to none of its IP addresses. Write one host name, or only IP addresses"
            )
