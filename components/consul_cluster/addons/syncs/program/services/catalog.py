"""The entries of the sync's node in the catalog, and the transactions that correct them. Pure."""

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field

from ..annotations import Problem
from ..client import Json, encoded
from ..kubernetes import Name
from ..name_owners import Owners, may_use
from .instances import NAMESPACE_META, SOURCE, Instance

EXTERNAL = Name("", "")
"""The key of all entries that belong to no Service: those of external services, and those of somebody else."""

Step = list[Json]
"""Operations that must be in one transaction. An empty step ends the transaction."""

_ID = re.compile(r"([-a-z0-9]{1,63})\.([-a-z0-9]{1,63})\.")

# Consul allows 128 operations and 512 KiB. A step has up to two operations.
_MOST_STEPS, _MOST_BYTES = 60, 400_000


@dataclass
class Entries:
    """What the catalog has for one key. `other_checks` are the IDs of checks that the sync has not written."""

    instances: dict[str, Instance] = field(default_factory=dict[str, Instance])
    other_checks: set[str] = field(default_factory=set[str])

    @property
    def names(self) -> set[str]:
        """Return the services of the instances."""
        return {each.service for each in self.instances.values()}


def key_of(instance_id: str) -> Name:
    """Return the Service to which an instance belongs, or EXTERNAL."""
    found = _ID.match(instance_id)
    return Name(found[1], found[2]) if found else EXTERNAL


def read_entries(services: Iterable[Json], checks: Iterable[Json]) -> dict[Name, Entries]:
    """Return a node's services and checks by their keys."""
    entries, statuses = defaultdict[Name, Entries](Entries), dict[str, str]()
    for check in checks:
        if check["CheckID"] == check["ServiceID"]:
            statuses[check["CheckID"]] = check["Status"]
        else:
            entries[key_of(check["ServiceID"])].other_checks.add(check["CheckID"])
    for each in services:
        own, place = each["ID"], (each.get("Address", ""), each.get("Port", 0))
        details = (*(each.get("Tags") or ()),), dict[str, str](each.get("Meta") or ()), statuses.get(own, "")
        entries[key_of(own)].instances[own] = Instance(own, each["Service"], *place, *details)
    return dict(entries)


def steps(node: str, wanted: Sequence[Instance] | Problem, live: Entries, owners: Owners) -> list[Step]:
    """Return what makes the entries of one key as wanted.

    A Service with a problem keeps its instances, unless their name has been reserved for somebody else.
    """
    if isinstance(wanted, Problem):
        own = live.instances.values()
        wanted = [each for each in own if may_use(each.meta.get(NAMESPACE_META, ""), each.service, owners)]
    gone = live.instances.keys() - {each.id for each in wanted}
    names = {instance.id: instance.service for instance in wanted}
    renamed = [old for old in live.instances.values() if names.get(old.id, old.service) != old.service]
    staying = {old.id: old for old in live.instances.values() if names.get(old.id) == old.service}
    return [
        # A check of somebody else could make all instances unhealthy.
        *([_delete_check(node, check)] for check in sorted(live.other_checks)),
        # Consul 2 refuses another name for an ID that the catalog has when the transaction begins.
        *([_delete_instance(node, old)] for old in renamed),
        *([Step()] if renamed else []),
        *filter(None, (_update(node, instance, staying.get(instance.id)) for instance in wanted)),
        *([_delete_instance(node, live.instances[each])] for each in sorted(gone)),
    ]


def _update(node: str, wanted: Instance, live: Instance | None) -> Step:
    if wanted == live:
        return []
    step = [] if live and wanted == live._replace(status=wanted.status) else [_set_instance(node, wanted)]
    # In the same transaction: without its check, a new instance would be healthy.
    if wanted.status:
        return [*step, _set_check(node, wanted)]
    return [*step, _delete_check(node, wanted.id)] if live and live.status else step


def transactions(all_steps: Iterable[Step]) -> Iterator[list[Json]]:
    """Yield the operations of the steps in their order, in as few transactions as Consul allows."""
    operations, count, size = list[Json](), 0, 0
    for step in all_steps:
        step_bytes = len(encoded(step))
        if operations and (not step or count >= _MOST_STEPS or size + step_bytes > _MOST_BYTES):
            yield operations
            operations, count, size = [], 0, 0
        operations, count, size = [*operations, *step], count + 1, size + step_bytes
    if operations:
        yield operations


def set_node(node: str) -> Json:
    """Return the operation that creates the sync's node, unless it exists."""
    return {"Node": {"Verb": "set", "Node": {"Node": node, "Address": "127.0.0.1", "Meta": SOURCE}}}


def _set_instance(node: str, instance: Instance) -> Json:
    service = {"ID": instance.id, "Service": instance.service, "Address": instance.address, "Port": instance.port}
    details = {"Tags": [*instance.tags], "Meta": instance.meta, "Weights": {"Passing": 1, "Warning": 1}}
    return {"Service": {"Verb": "set", "Node": node, "Service": service | details}}


def _set_check(node: str, instance: Instance) -> Json:
    check = {"Node": node, "CheckID": instance.id, "Name": "Kubernetes readiness", "Status": instance.status}
    return {"Check": {"Verb": "set", "Check": check | {"ServiceID": instance.id, "ServiceName": instance.service}}}


def _delete_instance(node: str, instance: Instance) -> Json:
    return {"Service": {"Verb": "delete", "Node": node, "Service": {"ID": instance.id, "Service": instance.service}}}


def _delete_check(node: str, check: str) -> Json:
    return {"Check": {"Verb": "delete", "Check": {"Node": node, "CheckID": check}}}
