"""The config entries that the ACL Job writes (docs/how-to/addons/intentions.md), and the services they name. Pure."""

import json
import re
from collections.abc import Iterator
from typing import Any, NamedTuple

from consul_cluster.addons.config_entries.names import (
    ANY_SERVICE,
    EXPORTS,
    INTENTIONS,
    KINDS,
    ONLY_NAMES,
    PROXY_DEFAULTS,
    RESOLVER,
    key_in,
    list_in,
    value_in,
)
from consul_cluster.addons.config_entries.route_intentions import routes_without_intention, unusable_routes
from consul_cluster.addons.gateways.gateway_entries import ConfigEntry, gateway_entries
from consul_cluster.addons.gateways.http_routes import with_route_defaults
from consul_cluster.addons.gateways.names import MESH_GATEWAY, TERMINATING_GATEWAY, gateway_service
from consul_cluster.addons.gateways.service_entries import ServiceEntries
from consul_cluster.addons.peering.prepared_queries import failover_targets
from consul_cluster.addons.syncs.program.teams.checks import requires_jwt, with_enforced_jwt
from consul_cluster.all_settings import Settings
from consul_cluster.basics.identity import AGENT, MARK
from consul_cluster.basics.naming import Naming
from consul_cluster.settings import Problem
from consul_cluster.settings.kubernetes_syntax import LABEL, LABEL_ALLOWED
from consul_cluster.settings.problems import NOT_SHOWN
from consul_cluster.settings.validation_errors import as_path

ENTRIES_FILE = "entries"
"""The key of the ACL Job's ConfigMap with the entries."""


# The ConfigMap may have 1 MiB, and also has the ACL policies.
_MOST_KIB = 256

_PROXY = "-sidecar-proxy"


class Mention(NamedTuple):
    """A service that an intention or a gateway names, and its place in a setting."""

    service: str
    field: str
    path: str


def declared_entries(settings: Settings) -> list[ConfigEntry]:
    """Return the entries that the settings configEntries, intentions and peers spell out."""
    entries = [*settings.config_entries]
    entries += [
        {"Kind": INTENTIONS, "Name": name, "Sources": [*map(_source, sorted(sources))]}
        for name, sources in settings.intentions.items()
        # Consul refuses an entry without sources.
        if sources
    ]
    if exports := settings.exports.items():
        services = [{"Name": name, "Consumers": [{"Peer": peer} for peer in peers]} for name, peers in exports]
        entries.append({"Kind": EXPORTS, "Name": ONLY_NAMES[EXPORTS], "Services": services})
    return entries


def stack_entries(settings: Settings) -> list[ConfigEntry]:
    """Return the stack's config entries with their mark, each kind after those on which it may depend."""
    entries = [*with_route_defaults([*declared_entries(settings), *gateway_entries(settings)], settings)]
    for route in routes_without_intention(entries, settings):
        entry = _take(entries, INTENTIONS, route.service)
        entries.append(entry | {key_in(entry, "Sources"): [*list_in(entry, "Sources"), route.source]})
    if settings.mesh_access_logs:
        defaults = _take(entries, PROXY_DEFAULTS, ONLY_NAMES[PROXY_DEFAULTS])
        enabled = key_in(value_in(defaults, "AccessLogs") or {}, "Enabled")
        entries.append(_with(defaults, "AccessLogs", {enabled: True}))
    if settings.mesh_namespaces:
        for name, targets in failover_targets(settings).items():
            entries.append(_with(_take(entries, RESOLVER, name), "Failover", {"*": targets}))
    entries.sort(key=lambda entry: (KINDS.index(entry["Kind"]), entry["Name"]))
    return [_with(with_enforced_jwt(entry), "Meta", MARK) for entry in entries]


def _source(caller: str) -> dict[str, str]:
    peer, _, name = caller.rpartition("/")
    return {"Name": name, "Action": "allow"} | ({"Peer": peer} if peer else {})


def _take(entries: list[ConfigEntry], kind: str, name: str) -> ConfigEntry:
    """Remove an entry from a list and return it; return an empty one if the list has none."""
    found = (index for index, entry in enumerate(entries) if (entry["Kind"], entry["Name"]) == (kind, name))
    index = next(found, None)
    return {"Kind": kind, "Name": name} if index is None else entries.pop(index)


def _with(entry: ConfigEntry, stanza: str, values: dict[str, Any]) -> ConfigEntry:
    """Return an entry with more values in one of its maps."""
    return entry | {key_in(entry, stanza): {**(value_in(entry, stanza) or {}), **values}}


def entries_file(settings: Settings) -> str:
    """Return the file that scripts/apply_entries.sh reads: a line `KIND/NAME JSON` for each entry."""
    return "".join(f"{entry['Kind']}/{entry['Name']} {_request(entry)}\n" for entry in stack_entries(settings))


def _request(entry: ConfigEntry) -> str:
    # Consul refuses the key Name in the entry `mesh`.
    body = {key: value for key, value in entry.items() if (entry["Kind"], key) != ("mesh", "Name")}
    return json.dumps(body, sort_keys=True, separators=(",", ":"))


def mentions(settings: Settings) -> Iterator[Mention]:
    """Yield the services of all intentions and gateways, except `*` and the services of other clusters."""
    return (mention for mention in _mentions(settings) if mention.service != ANY_SERVICE and not _of_peer(mention))


def _of_peer(mention: Mention) -> bool:
    return mention.field == "intentions" and "/" in mention.service


def _mentions(settings: Settings) -> Iterator[Mention]:
    for name, sources in settings.intentions.items():
        yield Mention(name, "intentions", as_path(name))
        yield from (Mention(each, "intentions", f"{as_path(name)}[{index}]") for index, each in enumerate(sources))
    for _, path, listener in settings.listeners():
        yield from (Mention(service, "api_gateways", path + place) for place, service in listener.targets())
    yield from (Mention(name, "terminating_gateway", as_path(name)) for name in settings.terminating_gateway)
    for index, entry in enumerate(settings.config_entries):
        if entry["Kind"] != INTENTIONS:
            continue
        yield Mention(entry["Name"], "config_entries", f"[{index}].Name")
        for number, source in enumerate(list_in(entry, "Sources")):
            if (name := value_in(source, "Name")) and not value_in(source, "Peer"):
                yield Mention(str(name), "config_entries", f"[{index}].{key_in(entry, 'Sources')}[{number}]")


def listed_services(settings: Settings) -> set[str]:
    """Return the services that have a token or a login of their own, and those that may come from `consul-sync`."""
    tokens = (entry.partition("/")[0] for entry in settings.service_tokens)
    gateways = map(gateway_service, settings.api_gateways)
    synced = [*settings.external_services, *(settings.terminating_gateway if settings.register_services else ())]
    return {*tokens, *settings.login_services, *gateways, *synced}


def unusable_entries(naming: Naming, settings: Settings) -> Iterator[Problem]:
    """Yield a problem for each rule that cannot mean what it says, and one if the entries are too large."""
    yield from unusable_routes(declared_entries(settings), settings)
    yield from _ignored_jwts(settings)
    listed = listed_services(settings)
    for service, field, path in mentions(settings):
        if reason := _why_impossible(service, naming, listed):
            yield settings.problem(field, service, reason, path)
    if (size := len(entries_file(settings)) // 1024) > _MOST_KIB:
        reason = f'intentions and configEntries have {size} KiB as JSON; at most {_MOST_KIB} KiB. Use "*" for more'
        field = "intentions" if settings.intentions else "config_entries"
        yield settings.problem(field, NOT_SHOWN, reason)


def _ignored_jwts(settings: Settings) -> Iterator[Problem]:
    services = ServiceEntries(settings.config_entries)
    for index, entry in enumerate(settings.config_entries):
        name = entry["Name"]
        if requires_jwt(entry) and (name == ANY_SERVICE or services.protocol(name) in ("", "tcp")):
            http = f"put {{Kind: service-defaults, Name: {name}, Protocol: http}} into configEntries"
            reason = f"Consul ignores it for TCP: {'write it for each service' if name == ANY_SERVICE else http}"
            path = f"[{index}].{key_in(entry, 'JWT')}"
            yield settings.problem("config_entries", NOT_SHOWN, reason, path)


def _why_impossible(service: str, naming: Naming, listed: set[str]) -> str:
    """Return why no service in the mesh can have a name, and what to do; or an empty string."""
    if (gateway := service.removesuffix(gateway_service(""))) != service:
        if gateway in (MESH_GATEWAY, TERMINATING_GATEWAY):
            return "this gateway keeps the identity of its callers: write the service that sends the request"
        return "" if service in listed else f"apiGateways has no {gateway}: add it there, or remove it here"
    if not re.fullmatch(LABEL, service):
        return f'no service has such a name; allowed: {LABEL_ALLOWED}; or "*" for all'
    if service.endswith(_PROXY):
        return f"a proxy has the identity of its service: write {service.removesuffix(_PROXY)}"
    if service == AGENT:
        return "Consul's servers are not in the mesh, and tokens decide who may use them: remove it"
    # No annotation gives these names (../catalog/annotation_rules.py), but a setting can.
    if service not in listed and re.fullmatch(f"default|{naming.reserved_services}", service):
        return (
            "no pod can register a service with this name. A service has the name of its pods' ServiceAccount: create "
            "one for them, and write its name"
        )
    return ""
