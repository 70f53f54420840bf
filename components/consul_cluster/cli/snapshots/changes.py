"""What a restore would change: keys, services and tokens."""

import json
from collections.abc import Mapping, Sequence, Set
from dataclasses import dataclass
from typing import Any
from urllib.parse import quote

from consul_cluster.cli.server import Server
from consul_cluster.cli.snapshots.own_tokens import is_cluster_token
from consul_cluster.cli.snapshots.registrations import Registration, foreign_nodes
from consul_cluster.resources.consul.acl_tokens import INITIAL_MANAGEMENT

# Fields that differ between clusters with the same data.
_OWN_FIELDS = {"CreateIndex", "ModifyIndex", "CreateTime"}

# How many names are printed of each kind of change.
_SHOWN = 20


@dataclass(frozen=True)
class Changes:
    """The names of what a restore adds, changes and removes of one kind, such as keys."""

    kind: str
    added: list[str]
    changed: list[str]
    removed: list[str]

    def __str__(self) -> str:
        """Return the numbers, and the first names of each kind of change."""
        parts = {"added": ("+", self.added), "changed": ("~", self.changed), "removed": ("-", self.removed)}
        lines = [f"{self.kind}: " + ", ".join(f"{len(names)} {what}" for what, (_, names) in parts.items())]
        for sign, names in parts.values():
            lines += [_line(sign, name) for name in names[:_SHOWN]]
            if len(names) > _SHOWN:
                lines.append(f"  {sign} … and {len(names) - _SHOWN} more")
        return "\n".join(lines)


def _line(sign: str, name: str) -> str:
    """Return a line for a name. A line break in it must not look like another name."""
    return f"  {sign} {name if name.isprintable() else ascii(name)}"


def compare(kind: str, now: Mapping[str, object], then: Mapping[str, object]) -> Changes:
    """Return the changes from `now` to `then`, which map names to what belongs to them. Pure."""
    return Changes(
        kind,
        sorted(then.keys() - now.keys()),
        sorted(name for name in now.keys() & then.keys() if now[name] != then[name]),
        sorted(now.keys() - then.keys()),
    )


def changed_keys(server: Server, temporary: Server, prefix: str | None = None) -> tuple[Changes, list[Any]]:
    """Return the changes of the keys from one server to another, and the entries to write, as in `consul kv export`.

    With `prefix`, compare only the keys that begin with it, and remove none: they may be newer than the snapshot.
    """
    now, then = _keys(server, prefix or ""), _keys(temporary, prefix or "")
    if prefix:
        now = {key: now[key] for key in now.keys() & then.keys()}
    changes = compare("keys", now, then)
    return changes, [then[key] for key in changes.added + changes.changed]


def _keys(server: Server, prefix: str) -> dict[str, Any]:
    return {entry["key"]: entry for entry in json.loads(server.run('consul kv export -- "$1"', prefix))}


def other_changes(server: Server, temporary: Server, registrations: Sequence[Registration]) -> list[Changes]:
    """Return the changes of services and tokens that a restore would cause, with the registrations in the snapshot."""
    foreign = {name for name, _ in foreign_nodes(server.call("agent/members"), registrations)}
    return [
        compare("services of nodes without an agent", _services(server), _services(temporary, foreign)),
        compare("tokens that the stack did not create", _tokens(server), _tokens(temporary)),
    ]


def missing_services(server: Server, registrations: Sequence[Registration]) -> str:
    """Return a list of the services that a restore leaves out, and that nobody has registered with this cluster yet."""
    foreign = foreign_nodes(server.call("agent/members"), registrations)
    left_out = {
        entry["Service"]["Service"]
        for entry in registrations
        if entry["Service"] and (entry["Node"], entry["ID"]) in foreign
    }
    names = sorted(left_out - {"consul"})
    urls = [server.url(f"catalog/service/{quote(name, safe='')}") for name in names]
    instances = [json.loads(line) for line in server.run('for url; do api "$url"; echo; done', *urls).splitlines()]
    # After an interrupted restore, the catalog has the services of the snapshot's agents.
    missing = [
        name
        for name, found in zip(names, instances, strict=True)
        if {(instance["Node"], instance["ID"]) for instance in found} <= foreign
    ]
    return "\n".join(
        [
            f"services to register with this cluster, if they still run: {len(missing)}",
            *(_line("!", name) for name in missing),
        ]
    )


def _services(server: Server, foreign: Set[str] = frozenset()) -> dict[str, dict[str, Any]]:
    """Return the services of nodes without an agent. Agents and the pods of the mesh register theirs again."""
    # The temporary server adds itself and removes the agents while this runs. A node that is gone has no services.
    nodes = {node["Node"] for node in server.call("catalog/nodes") if "mesh-sync" not in (node.get("Meta") or ())}
    nodes -= foreign
    # An agent has the check `serfHealth`. Another program, such as consul-esm, registers a node without this check.
    agents = {check["Node"] for check in server.call("health/state/any") if check["CheckID"] == "serfHealth"}
    found = [server.call(f"catalog/node-services/{quote(node, safe='')}") for node in nodes - agents]
    return {
        f"{service['ID']} on {entry['Node']['Node']}": _shared(service)
        | {"Address of the node": entry["Node"]["Address"]}
        for entry in found
        for service in entry["Services"] or ()
    }


def _tokens(server: Server) -> dict[str, dict[str, Any]]:
    """Return the tokens that neither Consul nor the stack creates; none if ACLs are disabled."""
    answer = server.run('[ ! -e "$token" ] || api --show-error --fail-with-body "$1"', server.url("acl/tokens"))
    return {
        f"{token['AccessorID']} {token['Description']}".strip(): _shared(token)
        for token in json.loads(answer or "[]")
        if token["Description"] != INITIAL_MANAGEMENT and not is_cluster_token(token["Description"])
    }


def _shared(entry: Mapping[str, Any]) -> dict[str, Any]:
    return {key: value for key, value in entry.items() if key not in _OWN_FIELDS}
