"""The nodes in a snapshot, and those that a restore removes because they belong to another cluster."""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

Registration = Mapping[str, Any]
"""A node with a service, with a check, or alone, as a body of catalog/register."""

# The metadata of the nodes that consul-k8s registers: by its catalog sync, and for the service mesh,
# https://github.com/hashicorp/consul-k8s/tree/main/control-plane
_CONSUL_K8S = {("external-source", "kubernetes"), ("synthetic-node", "true")}


def foreign_nodes(members: Iterable[Mapping[str, Any]], registrations: Sequence[Registration]) -> set[tuple[str, str]]:
    """Return the names and IDs of the nodes in a snapshot that must register again, if they still exist. Pure.

    These are the agents that are not in `members`, the answer of agent/members. If no agent in the snapshot is, it is
    from another cluster. Then these are also the nodes of consul-k8s, which registers them in the cluster that it uses.
    """
    own = {member["Tags"].get("id") for member in members}
    # An agent has the check `serfHealth`. Another program, such as consul-esm, registers a node without this check.
    agents = {
        (entry["Node"], entry["ID"])
        for entry in registrations
        if entry["Check"] and entry["Check"]["CheckID"] == "serfHealth"
    }
    foreign = {(name, id_) for name, id_ in agents if id_ not in own}
    if foreign != agents:
        return foreign
    return foreign | {
        (entry["Node"], entry["ID"]) for entry in registrations if _CONSUL_K8S & (entry["NodeMeta"] or {}).items()
    }
