"""What the mesh's rules demand of workloads: an owner for each name, and one port where a rule reads HTTP. Pure.

The preview checks the workloads that exist, and an admission policy checks later ones.
"""

from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence

from consul_cluster.addons.catalog.annotated_services import Workload
from consul_cluster.addons.catalog.cel import Part, constant, rule, variable
from consul_cluster.addons.config_entries.names import ANY_SERVICE, EXPORTS, INTENTIONS, list_in, value_in
from consul_cluster.addons.config_entries.route_intentions import routes_without_intention
from consul_cluster.addons.config_entries.stack_entries import declared_entries, mentions
from consul_cluster.addons.gateways.names import gateway_service
from consul_cluster.addons.syncs.program.annotations import PORT
from consul_cluster.addons.syncs.program.teams.checks import requires_jwt
from consul_cluster.all_settings import Settings
from consul_cluster.settings import PROJECT, Problem
from consul_cluster.settings.problems import NOT_SHOWN

_MANUAL = "docs/how-to/addons/applications.md, Who may use a name"
_UNKNOWN = "NAMESPACE"

# The settings whose values a refusal would show.
_SOURCES = {"serviceLogins", "intentions", "configEntries", "clientNamespaces", "meshNamespaces"}


def implied_owners(settings: Settings) -> dict[str, list[str]]:
    """Return the names that need no entry in serviceLogins, by their owner: the only namespace of the mesh."""
    names = sorted(_pod_names(settings)) if len(settings.mesh_namespaces) == 1 else []
    return dict.fromkeys(settings.mesh_namespaces, names) if names else {}


def needs_workloads(settings: Settings) -> bool:
    """Return whether `workload_problems` depends on the workloads."""
    return bool(
        _pod_names(settings) or _names_outside_mesh(settings) or _trusts_all(settings) or _http_services(settings)
    )


def workload_problems(settings: Settings, workloads: Collection[Workload]) -> Iterator[Problem]:
    """Yield the names without an owner, and the services whose ports a rule cannot inspect."""
    users = defaultdict[str, set[str]](set)
    for workload in workloads:
        users[workload.service].add(workload.namespace)
    unowned = _pod_names(settings)
    if len(settings.mesh_namespaces) == 1:
        unowned = {name for name in unowned if users[name] - {*settings.mesh_namespaces}}
    if _trusts_all(settings):
        unowned |= {each.service for each in workloads if each.meshed} - {*settings.reserved_names}
    if unowned := unowned | _names_outside_mesh(settings):
        yield Problem("serviceLogins", NOT_SHOWN, "", _needed_logins(settings, {name: users[name] for name in unowned}))
    inspected = _http_services(settings)
    for namespace, service, *_ in sorted(each for each in workloads if each.has_several_ports and each.meshed):
        if service in inspected:
            field, remedy = inspected[service]
            reason = f"{namespace}/{service} has several ports in the mesh, so its Envoy cannot inspect HTTP. {remedy}"
            yield settings.problem(field, NOT_SHOWN, reason)


def admission_rules(settings: Settings) -> Iterator[Part]:
    """Yield the validations with which Kubernetes refuses such workloads."""
    if _trusts_all(settings):
        yield constant("ownedNames", settings.reserved_names)
        yield variable("login", "request.namespace + '/' + variables.account")
        yield rule(
            "!variables.meshed || variables.account in variables.ownedNames",
            "'serviceAccountName = ' + variables.account + ' cannot be used in the mesh: an intention for all services "
            "would trust it, and it has no owner. Add ' + variables.login + ' to the setting serviceLogins'",
        )
    if inspected := _http_services(settings):
        yield constant("inspectedServices", sorted(inspected))
        yield rule(
            "!variables.meshed || size(variables.portItems) < 2 || !(variables.account in variables.inspectedServices)",
            f"'annotation {PORT} cannot have several ports: an intention of ' + variables.account + ' checks a JWT or "
            "the path of a route, which needs one port. Run a workload for each port'",
        )


def _pod_names(settings: Settings) -> set[str]:
    """Return the names of pods that the rules trust, if pods of several namespaces could take them."""
    if not settings.callers_need_owners:
        return set()
    names = {mention.service for mention in mentions(settings) if not mention.service.endswith(gateway_service(""))}
    return names - {*settings.reserved_names, *settings.terminating_gateway}


def _names_outside_mesh(settings: Settings) -> set[str]:
    """Return the names without an owner that get traffic from the mesh or from peers, and may be outside the mesh."""
    can_register = settings.register_pods or settings.register_services
    if not (settings.mesh_namespaces and can_register and len({*settings.client_namespaces}) > 1):
        return set()
    exports = (entry for entry in declared_entries(settings) if entry["Kind"] == EXPORTS)
    exported = {str(value_in(service, "Name")) for entry in exports for service in list_in(entry, "Services")}
    return {*settings.terminating_gateway, *exported} - {ANY_SERVICE, *settings.reserved_names, *_pod_names(settings)}


def _trusts_all(settings: Settings) -> bool:
    """Return whether an intention sends traffic to every name, and several namespaces of the mesh could take one."""
    if not settings.callers_need_owners or len(settings.mesh_namespaces) == 1:
        return False
    entries = (each for each in declared_entries(settings) if (each["Kind"], each["Name"]) == (INTENTIONS, ANY_SERVICE))
    return any(value_in(source, "Action") != "deny" for entry in entries for source in list_in(entry, "Sources"))


def _http_services(settings: Settings) -> dict[str, tuple[str, str]]:
    """Return the services whose intentions need HTTP, each with the setting that says so, and the remedy."""
    routes = (route for route in routes_without_intention(declared_entries(settings), settings) if route.is_limited)
    remedy = "To allow all paths, add {0.gateway} to the list {0.service} of intentions"
    return {route.service: ("api_gateways", remedy.format(route)) for route in routes} | {
        entry["Name"]: ("config_entries", "Remove the JWT of its intentions, or run a workload for each port")
        for entry in settings.config_entries
        if requires_jwt(entry)
    }


def _needed_logins(settings: Settings, users: dict[str, set[str]]) -> str:
    """Return why names need an owner, and the line that gives them one. `users` has the namespaces of their pods."""
    cause = "pods of several namespaces can take a name, so each name in the rules of the mesh needs an owner"
    if _SOURCES & {*settings.secrets}:
        return f"{cause}. Add NAMESPACE/NAME for each: {_MANUAL}"
    owners: dict[str, Sequence[str]] = {name: sorted(users[name]) for name in sorted(users)}
    logins = (f"{found[0] if len(found) == 1 else _UNKNOWN}/{name}" for name, found in owners.items())
    line = f"{PROJECT}:serviceLogins: [{', '.join((*settings.service_logins, *logins))}]"
    shared = "".join(f" {name} runs in {' and '.join(found)}." for name, found in owners.items() if found[1:])
    fill = f" Replace {_UNKNOWN} with the owner." if f"{_UNKNOWN}/" in line else ""
    return f"{cause} ({_MANUAL}).{shared}{fill} Check the owners, and write this line:\n  {line}"
