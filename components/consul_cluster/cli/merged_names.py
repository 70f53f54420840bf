"""Find the names that are shared by accident: docs/how-to/addons/applications.md, Who may use a name."""

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping
from typing import Any, cast
from urllib.parse import quote

from consul_cluster.addons.syncs.program.name_owners import is_merged, name_owners
from consul_cluster.addons.syncs.program.services.instances import NAMESPACE_META
from consul_cluster.cli.server import Server


def name_paths(settings: Mapping[str, Any]) -> dict[str, str]:
    """Return for each namespace the path of Consul's API that lists its services; none if no name can merge. Pure."""
    namespaces = listed_setting(settings, "clientNamespaces") or ()
    filters = {each: f'ServiceKind == "" and ServiceMeta["{NAMESPACE_META}"] == "{each}"' for each in namespaces}
    can_merge = len(filters) > 1 or settings.get("externalServices")
    return {each: f"catalog/services?stale&filter={quote(own)}" for each, own in filters.items() if can_merge}


def merged_names(server: Server, settings: Mapping[str, Any]) -> Iterator[str]:
    """Yield a problem for each such name. Raises OperationError if Consul does not answer."""
    users: defaultdict[str, list[str]] = defaultdict(list)
    for namespace, path in name_paths(settings).items():
        for name in server.call(path):
            users[name].append(namespace)
    judged = filter(None, (judge_name(name, namespaces, settings) for name, namespaces in sorted(users.items())))
    return (f"The service {text}. {remedy}" for text, remedy in judged if remedy)


def namespaces_of(server: Server, name: str) -> set[str]:
    """Return the namespaces in which a service has instances."""
    metas = (each["ServiceMeta"] for each in server.call(f"catalog/service/{name}?stale"))
    return {meta[NAMESPACE_META] for meta in metas if meta and NAMESPACE_META in meta}


def judge_name(name: str, namespaces: Collection[str], settings: Mapping[str, Any]) -> tuple[str, str] | None:
    """Return who uses a name, and what to do unless that is intended; None if it has one source. Pure.

    A source is a namespace, or externalServices.
    """
    external = name in settings.get("externalServices", ())
    sources = [*sorted(namespaces), *(["in externalServices"] if external else [])]
    if len(sources) < 2:
        return None
    text = f"{name} has instances in the namespace{'s' if len(namespaces) > 1 else ''} {' and '.join(sources)}"
    if (logins := listed_setting(settings, "serviceLogins")) is None:
        return f"{text}; serviceLogins is a secret, so this may be intended", ""
    if not is_merged(name, namespaces, name_owners(logins), external=external):
        return f"{text}, as serviceLogins declares", ""
    owners = ", ".join(f"{namespace}/{name}" for namespace in sorted(namespaces))
    return f"{text}, so a request may reach any of them", (
        f"If they are one service, add {owners} to the setting serviceLogins. Otherwise give each its own name: "
        "docs/how-to/addons/applications.md, Who may use a name"
    )


def listed_setting(settings: Mapping[str, Any], key: str) -> list[str] | None:
    """Return a recorded setting that is a list; None if it is a secret."""
    return cast("list[str]", value) if isinstance(value := settings.get(key, []), list) else None
