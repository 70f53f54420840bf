"""What the stack adds to every HTTP route of its API gateways, also to those in configEntries. Pure."""

from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from consul_cluster.addons.config_entries.names import key_in, list_in, value_in
from consul_cluster.addons.gateways.names import gateway_service
from consul_cluster.addons.gateways.service_entries import DEFAULT_SECONDS, ServiceEntries, as_timeout, seconds_of
from consul_cluster.addons.gateways.settings import ApiGateway
from consul_cluster.all_settings import Settings

# Consul never sets Envoy's use_remote_address. So the remote address is the last one in X-Forwarded-For, if a request
# has this header, and only the direct one is that of the connection.
_OF_CONNECTION = "%DOWNSTREAM_DIRECT_REMOTE_ADDRESS_WITHOUT_PORT%"
_LAST_FORWARDED = "%DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT%"

_ORIGINAL_FORWARDED_FOR = "x-original-forwarded-for"

# By default, Envoy ends a request that has had no data for so long.
_IDLE_SECONDS = 300


def with_route_defaults(entries: list[dict[str, Any]], settings: Settings) -> Iterator[dict[str, Any]]:
    """Yield the entries with the visitor's address and a time-out in each route, and the splitters that routes need."""
    services = ServiceEntries(entries)
    for entry in entries:
        if (gateways := _gateways_of(entry, settings)) and (rules := list_in(entry, "Rules")):
            proxied = all(gateway.trusted_proxies for gateway in gateways)
            yield entry | {key_in(entry, "Rules"): [_completed(rule, services, proxied=proxied) for rule in rules]}
        else:
            yield entry
    for service in filter(services.needs_splitter, routed_services(entries, settings)):
        yield {"Kind": "service-splitter", "Name": service, "Splits": [{"Weight": 100}]}


def routed_services(entries: Iterable[Mapping[str, Any]], settings: Settings) -> list[str]:
    """Return the services to which the HTTP routes of the stack's gateways lead."""
    rules = (rule for entry in entries if _gateways_of(entry, settings) for rule in list_in(entry, "Rules"))
    return sorted({service for rule in rules for service in _services_of(rule)})


def _gateways_of(entry: Mapping[str, Any], settings: Settings) -> list[ApiGateway]:
    parents = [value_in(parent, "Name") for parent in list_in(entry, "Parents") if entry["Kind"] == "http-route"]
    return [gateway for name, gateway in settings.api_gateways.items() if gateway_service(name) in parents]


def _services_of(rule: object) -> list[str]:
    return [str(value_in(service, "Name")) for service in list_in(rule, "Services")]


def _completed(rule: Any, services: ServiceEntries, *, proxied: bool) -> Any:
    """Return a rule with the filters that it lacks. A malformed rule stays as it is, and Consul names its fault."""
    filters: Any = value_in(rule, "Filters") or {}
    timeouts: Any = value_in(filters, "TimeoutFilter") or {}
    if not all(isinstance(each, dict) for each in (rule, filters, timeouts)):
        return rule
    # Consul takes a single filter for a list of one.
    headers = list_in(filters, "Headers") or [*filter(None, [value_in(filters, "Headers")])]
    added: dict[str, Any] = {key_in(filters, "Headers"): [_address_filter(headers, proxied=proxied), *headers]}
    inherited = max((services.timeout(each) or DEFAULT_SECONDS for each in _services_of(rule)), default=DEFAULT_SECONDS)
    seconds = seconds_of(value_in(timeouts, "RequestTimeout")) or inherited
    keys = ["RequestTimeout", *(["IdleTimeout"] if seconds > _IDLE_SECONDS else [])]
    if seconds != DEFAULT_SECONDS:
        added[key_in(filters, "TimeoutFilter")] = {
            key_in(timeouts, key): as_timeout(seconds) for key in keys
        } | timeouts
    return rule | {key_in(rule, "Filters"): filters | added}


def _address_filter(own: list[Any], *, proxied: bool) -> dict[str, Any]:
    """Return the filter that replaces what a visitor says about its address, unless `own` filters replace it."""
    address = _LAST_FORWARDED if proxied else _OF_CONNECTION
    values = {"x-forwarded-for": address, "x-real-ip": address}
    if proxied:
        values[_ORIGINAL_FORWARDED_FOR] = "%REQ(x-forwarded-for)%"
    changes = [value_in(each, "Set") for each in own]
    removed = {str(header).lower() for each in own for header in list_in(each, "Remove")}
    free = (key for key in values if key not in removed and not any(value_in(each, key) for each in changes))
    # Envoy removes headers before it sets any.
    return {
        "Set": {key: values[key] for key in free},
        "Remove": ["forwarded", "x-envoy-external-address", _ORIGINAL_FORWARDED_FOR],
    }
