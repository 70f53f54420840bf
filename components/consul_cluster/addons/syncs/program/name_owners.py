"""Who may use the name of a service: docs/how-to/addons/applications.md, Who may use a name. Pure."""

from collections.abc import Collection, Iterable, Mapping, Sequence

Owners = Mapping[str, Sequence[str]]
"""The reserved names, each with the namespaces that may use it."""

MERGED_LOOKUP = "name_in_several_namespaces"
"""The service that the sync looks up while a name is merged. An alert reads Consul's count of these lookups."""


def name_owners(logins: Iterable[str], external: Iterable[str] = ()) -> Owners:
    """Return the names that the settings serviceLogins and externalServices reserve."""
    owners: dict[str, list[str]] = {name: [] for name in external}
    for login in logins:
        namespace, _, name = login.partition("/")
        owners.setdefault(name, []).append(namespace)
    return dict(sorted(owners.items()))


def external_names(owners: Owners) -> list[str]:
    """Return the names that no namespace may use."""
    return [name for name, namespaces in owners.items() if not namespaces]


def may_use(namespace: str, name: str, owners: Owners) -> bool:
    """Return whether a namespace may register instances with a name."""
    return name not in owners or namespace in owners[name]


def is_merged(name: str, namespaces: Collection[str], owners: Owners, *, external: bool) -> bool:
    """Return whether a name has several sources, and the settings do not say so. `namespaces` have its instances."""
    return len(namespaces) + external > 1 and not {*namespaces} <= {*owners.get(name, ())}
