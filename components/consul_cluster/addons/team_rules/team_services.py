"""Which config entries a team may keep in the ConfigMaps of its namespace: docs/how-to/addons/team-rules.md. Pure."""

from collections.abc import Collection, Iterable

from consul_cluster.addons.config_entries.names import INTENTIONS, SERVICE_KINDS
from consul_cluster.addons.syncs.program.name_owners import name_owners
from consul_cluster.all_settings import Settings
from consul_cluster.basics.identity import PROJECT

RULES_LABEL = f"{PROJECT}/rules"
"""The label of these ConfigMaps."""

RULES_SELECTOR = f"{RULES_LABEL},{RULES_LABEL}!=false"

TEAM_KINDS = (*SERVICE_KINDS, INTENTIONS)
"""The kinds of their entries, each after those on which it may depend."""

TEAM_MARK = f"{PROJECT}-team"
"""The value of `managed-by` in the Meta of their entries."""


def sole_owners(logins: Iterable[str], namespaces: Collection[str]) -> dict[str, str]:
    """Return the names that serviceLogins reserves for only one namespace, if that is among `namespaces`."""
    return {name: first for name, (first, *others) in name_owners(logins).items() if first in namespaces and not others}


def team_services(settings: Settings) -> dict[str, str]:
    """Return the services whose entries a team may write, each with the team's namespace."""
    return sole_owners(settings.service_logins, settings.mesh_namespaces if settings.team_rules else ())


def team_logins(settings: Settings) -> list[str]:
    """Return the teams' services as NAMESPACE/SERVICE, in which form they are hidden if serviceLogins is a secret."""
    return [f"{namespace}/{name}" for name, namespace in team_services(settings).items()]


def team_environment(settings: Settings) -> dict[str, str]:
    """Return the variables by which the ACL Job tells who owns an entry."""
    return {"TEAM_SERVICES": " ".join(team_logins(settings)), "TEAM_MARK": TEAM_MARK}
