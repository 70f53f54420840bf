"""The intentions with which API gateways reach the services of their routes: docs/how-to/addons/gateways.md. Pure."""

from collections.abc import Iterator, Sequence
from itertools import product
from typing import Any, NamedTuple

from consul_cluster.addons.config_entries.names import ANY_SERVICE, INTENTIONS, list_in, value_in
from consul_cluster.addons.gateways.gateway_entries import ConfigEntry
from consul_cluster.addons.gateways.http_routes import routed_services
from consul_cluster.addons.gateways.names import gateway_service
from consul_cluster.addons.syncs.program.teams.checks import targets
from consul_cluster.addons.team_rules.team_services import team_services
from consul_cluster.all_settings import Settings
from consul_cluster.settings import Problem

_ALL_PATHS = "/"


class RoutedService(NamedTuple):
    """A service to which a gateway routes these `paths`. `place` is that of the first route in the setting."""

    service: str
    gateway: str
    paths: list[str]
    place: str

    @property
    def is_limited(self) -> bool:
        """Return whether the routes leave out some paths."""
        return _ALL_PATHS not in self.paths

    @property
    def source(self) -> dict[str, Any]:
        """Return the source that allows the gateway these paths. The service's Envoy first resolves `..` in a path."""
        permissions = [{"Action": "allow", "HTTP": {"PathPrefix": path}} for path in sorted({*self.paths})]
        return {"Name": self.gateway} | ({"Permissions": permissions} if self.is_limited else {"Action": "allow"})


def routes_without_intention(declared: Sequence[ConfigEntry], settings: Settings) -> list[RoutedService]:
    """Return the services of the routes, unless their `declared` intentions name the gateway."""
    found: dict[tuple[str, str], RoutedService] = {}
    for name, path, listener in settings.listeners():
        prefixes = [route.path for route in listener.routes] or [_ALL_PATHS]
        for (place, service), prefix in zip(listener.targets(), prefixes, strict=True):
            key = service, gateway_service(name)
            found.setdefault(key, RoutedService(*key, [], path + place)).paths.append(prefix)
    return [found[key] for key in sorted(found.keys() - _sources(declared).keys())]


def unusable_routes(declared: Sequence[ConfigEntry], settings: Settings) -> Iterator[Problem]:
    """Yield a problem for each route whose intention would change what other rules mean."""
    sources, routes = _sources(declared), routes_without_intention(declared, settings)
    listed = {*settings.intentions, *(name for name, _ in sources)}
    of_teams = team_services(settings).keys() - listed
    indirect = _reached_indirectly(settings)
    for route in routes:
        service, gateway = route.service, route.gateway
        keys = product((service, ANY_SERVICE), (gateway, ANY_SERVICE))
        key = next((key for key in keys if key in sources), None)
        allow = f"add {{Name: {gateway}, Action: allow}} to the Sources of {service} in configEntries"
        if service in settings.intentions or service not in listed:
            allow = f"add {gateway} to the list {service} of intentions"
        if key and value_in(sources[key], "Action") != "allow":
            reason = f"its intention would override the restriction of {key[1]} => {key[0]}. If that is meant, {allow}"
            if value_in(sources[key], "Permissions"):
                reason += f". To keep the restriction, such as a JWT, give the source {gateway} the same Permissions"
        elif service in of_teams:
            reason = (
                f"its intention would replace those of the team that owns {service}. Move them to intentions or "
                f"configEntries. If the team has none, add {service}: [] to intentions"
            )
        elif route.is_limited and service in indirect:
            reason = (
                f"its intention allows only the route's paths, but a config entry leads to {service} too. To allow "
                f"all paths, {allow}"
            )
        else:
            continue
        yield settings.problem("api_gateways", service, reason, route.place)


def _sources(entries: Sequence[ConfigEntry]) -> dict[tuple[str, str], Any]:
    """Return the sources of this cluster, by the names of the destination and of the caller."""
    return {
        (entry["Name"], str(value_in(source, "Name"))): source
        for entry in entries
        if entry["Kind"] == INTENTIONS
        for source in list_in(entry, "Sources")
        if not value_in(source, "Peer")
    }


def _reached_indirectly(settings: Settings) -> set[str]:
    """Return the services to which a gateway's requests get through a config entry."""
    found = routed_services(settings.config_entries, settings)
    visited = [*found, *(service for *_, each in settings.listeners() for _, service in each.targets())]
    # The loop also visits the services that it appends.
    for service in visited:
        entries = (entry for entry in settings.config_entries if entry["Name"] == service)
        new = {str(name) for entry in entries for name in targets(entry)} - {service, *found}
        found += new
        visited += new
    return {*found}
