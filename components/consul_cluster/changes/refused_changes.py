"""The changes that the settings and the stack's state refuse, before the first resource is registered. Pure."""

from collections.abc import Mapping

from consul_cluster.changes.attempts import restarts_servers
from consul_cluster.changes.refusals import Running, refusals
from consul_cluster.changes.update import Update
from consul_cluster.settings import CoreSettings


def refused_changes(settings: CoreSettings, update: Update, fingerprints: Mapping[str, str]) -> list[str]:
    """Return a message for each change that a cluster would not survive. Nothing is refused until it was healthy once.

    `fingerprints` are those of the keys that the settings contain, by their names in the record.
    """
    if not update.healthy:
        return []
    before, after = {**update.last_record}, {**update.record, **fingerprints}
    if update.storage_class:
        before["storageClass"] = update.storage_class
    running = Running(
        # Not that of the record, so that a failed upgrade can be taken back.
        image=update.confirmed.get("image", ""),
        load_balanced=update.load_balanced,
        fixed_tokens=update.keeps_tokens,
    )
    # The record may be of an update that failed. Then some agents have its keys, and others those that were confirmed.
    found = [*refusals({**before, **update.generations}, after, running), *refusals(before, after)]
    if update.running_servers:
        # The record may also have another number of servers than their StatefulSet.
        restarts = Running(restarts=update.outdated_servers or restarts_servers(before, settings))
        found += refusals({"serverReplicas": update.running_servers}, after, restarts)
    return [*dict.fromkeys(found)]
