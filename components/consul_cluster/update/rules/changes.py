"""Changes that a running cluster would not survive, found by comparing the old with the new record. Pure.

A setting that can never change has its reason beside its type, in the settings. The others have an entry in REFUSALS.
"""

import json
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from functools import partial
from typing import Any, NamedTuple

from consul_cluster.basics.image_references import oldest_source, tag_version
from consul_cluster.basics.quorum import majority, tolerated_losses
from consul_cluster.settings import PROJECT
from consul_cluster.settings.generations import CA_KEYS, GOSSIP_KEYS, TOKEN_SETTINGS
from consul_cluster.settings.problems import HIDDEN
from consul_cluster.state.record import ACL_SEED, CA_KEY, FIXED, GOSSIP_KEY, SECRET_KEYS

_NEW_CLUSTER = (
    "Set it back; or create a second stack with the new value in another namespace, move the data there with a "
    "snapshot (consul-cluster snapshot, docs/how-to/operations/restore.md), then the programs that use the cluster, "
    "and destroy this stack"
)


@dataclass(frozen=True)
class Running:
    """What is known of the running cluster besides the records.

    `image` is the one that the last health check confirmed. `load_balanced` has the addresses of load balancers that
    servers may advertise, by the server's name. `fixed_volumes` is whether the StorageClass does not let its volumes
    grow, `fixed_tokens` whether other tokens cannot come into use, and `restarts` whether servers restart as well.
    """

    image: str = ""
    load_balanced: Mapping[str, str] = field(default_factory=dict[str, str])
    fixed_volumes: bool = False
    fixed_tokens: bool = False
    restarts: bool = False


@dataclass(frozen=True)
class Comparison:
    """The records before and after a change. In a preview, the fingerprint of a new key is unknown."""

    before: Mapping[str, Any]
    after: Mapping[str, Any]
    running: Running

    def changed(self, key: str) -> bool:
        """Return whether a value changes. One that only one record has was added or removed by another version."""
        return key in self.before and key in self.after and self.before[key] != self.after[key]

    def numbers(self, key: str) -> tuple[list[int], list[int]]:
        """Return the generations before and after; numbers in the state are floats."""
        return [int(each) for each in self.before[key]], [int(each) for each in self.after[key]]

    def cannot_change(self, key: str, old: Any, new: Any) -> str:
        """Return that a setting cannot change from one value to another, without values of secrets."""
        hidden = key in {*self.before.get(SECRET_KEYS, ()), *self.after.get(SECRET_KEYS, ())}
        before, after = (json.dumps(HIDDEN if hidden else value) for value in (old, new))
        return f"{PROJECT}:{key} cannot change from {before} to {after}"


class Refused(NamedTuple):
    """A change that is refused. `reason` and `way` are more exact than those of the refusal, or empty."""

    change: str
    reason: str = ""
    way: str = ""


def _nothing(_compared: Comparison) -> Iterator[Refused]:
    return iter(())


class Refusal(NamedTuple):
    """A kind of refused change: the change as docs/reference/refusals.md lists it, the reason, and the safe way.

    `find` yields the changes in a comparison of records. Those in live_refusals are found in other ways.
    """

    change: str
    reason: str
    way: str
    find: Callable[[Comparison], Iterator[Refused]] = _nothing


def refusals(before: Mapping[str, Any], after: Mapping[str, Any], running: Running = Running()) -> Iterator[str]:
    """Yield a message for each change that would lose quorum, data or trust: the change, the reason, the safe way.

    `before` and `after` contain what `recorded_settings` returns, and the keys' fingerprints.
    """
    comparison = Comparison(before, after, running)
    for refusal in REFUSALS:
        for found in refusal.find(comparison):
            yield f"{found.change}: {found.reason or refusal.reason}. {found.way or refusal.way}"


def _fixed(keys: list[str], compared: Comparison) -> Iterator[Refused]:
    for key in filter(compared.changed, keys):
        yield Refused(compared.cannot_change(key, compared.before[key], compared.after[key]), way=_NEW_CLUSTER)


def _fixed_settings() -> Iterator[Refusal]:
    """Yield a refusal for each reason why settings can never change."""
    by_reason: dict[str, list[str]] = {}
    for key, reason in FIXED.items():
        by_reason.setdefault(reason, []).append(key)
    for reason, keys in by_reason.items():
        listed = ", ".join(f"`{key}`" for key in keys)
        yield Refusal(
            listed,
            reason,
            "Set it back, or move to a second stack: docs/how-to/operations/restore.md",
            partial(_fixed, keys),
        )


def _lost_quorum(compared: Comparison, *, restarts: bool) -> Iterator[Refused]:
    """Yield the change if more servers go than may be lost; with `restarts`, only if one goes because it restarts."""
    if not compared.changed("serverReplicas"):
        return
    before, after = int(compared.before["serverReplicas"]), int(compared.after["serverReplicas"])
    tolerated, lost = tolerated_losses(before), before - after + restarts
    if lost <= tolerated or after > before or (restarts and (lost > tolerated + 1 or not compared.running.restarts)):
        return
    reason = f"{lost} servers would go at once, and a cluster of {before} tolerates the loss of {tolerated}"
    if restarts:
        reason += ": the removed servers, and the first one that another change (settings, image) restarts"
        way = f"Set it back to {before}, update, and then change the number alone"
    else:
        # The smallest odd number of servers that still has a majority of the old ones.
        fewest = majority(before)
        step = fewest + 1 - fewest % 2
        way = f"Go to {step} first" if step < before else _NEW_CLUSTER
    yield Refused(compared.cannot_change("serverReplicas", before, after), reason, way)


def _moved_volumes(compared: Comparison) -> Iterator[Refused]:
    before: list[str] = compared.before.get("storageNodes", [])
    after: list[str] = compared.after.get("storageNodes", [])
    # Without both settings, the volumes are those of the default StorageClass.
    if after and compared.before.get("storageNodes") == [] and compared.before.get("storageClass") == "":
        yield Refused(compared.cannot_change("storageNodes", before, after), way=_NEW_CLUSTER)
    # The volumes of further nodes have never held a server's data.
    used = before[: int(compared.before.get("serversSoFar", len(before)))]
    # The volume of a removed server may go. It cannot move, because its claim would keep it from being deleted.
    for ordinal, (old, new) in enumerate(zip(used, after, strict=False)):
        if old != new:
            yield Refused(
                f"{compared.cannot_change('storageNodes', old, new)} at position {ordinal + 1}",
                f"the volume of server {ordinal} would be deleted, and the server would start without its data",
            )


def _moved_servers(compared: Comparison) -> Iterator[Refused]:
    addresses: list[str] = compared.after.get("serverAddresses", [])
    declared = dict(enumerate(addresses))
    for server, old in compared.running.load_balanced.items():
        new = declared.get(int(server.rpartition("-")[2]), old)
        if old != new:
            yield Refused(compared.cannot_change("serverAddresses", old, new))


def _resized(compared: Comparison, *, on_nodes: bool) -> Iterator[Refused]:
    refused = compared.before.get("storageNodes") if on_nodes else compared.running.fixed_volumes
    if refused and compared.changed("storageSize"):
        sizes = compared.before["storageSize"], compared.after["storageSize"]
        yield Refused(compared.cannot_change("storageSize", *sizes))


def _value(key: str, old: Any, new: Any, compared: Comparison) -> Iterator[Refused]:
    """Yield the change of a setting from one value to another."""
    if compared.before.get(key) == old and compared.after.get(key) == new:
        yield Refused(compared.cannot_change(key, old, new))


def _skipped_step(setting: str, compared: Comparison) -> Iterator[Refused]:
    """Yield the change if the agents cannot go from the old keys to the new ones in one update."""
    if not compared.changed(setting):
        return
    before, after = compared.numbers(setting)
    (old, *_), (new, *_) = before, after
    if new not in before or old not in after:
        between = [old, new] if new not in before else [new, old]
        way = f"Set it to {between} first, run pulumi up, and then take the next step; or back to {before}"
        yield Refused(compared.cannot_change(setting, before, after), way=way)


def _other_signer(compared: Comparison) -> Iterator[Refused]:
    if not compared.changed("caIssuers"):
        return
    before, after = compared.numbers(CA_KEYS)
    for generation in sorted({*compared.before["caIssuers"]} ^ {*compared.after["caIssuers"]}):
        if int(generation) in before and int(generation) in after:
            yield Refused(f'{PROJECT}:caIssuers["{generation}"] cannot be added or removed')


def _ended_tokens(compared: Comparison) -> Iterator[Refused]:
    for setting in filter(compared.changed, TOKEN_SETTINGS):
        before, after = compared.numbers(setting)
        if before[0] not in after:
            way = (
                f"Set it to {[after[0], before[0]]} first, run pulumi up, and update the programs that use the tokens; "
                f"or back to {before}"
            )
            yield Refused(compared.cannot_change(setting, before, after), way=way)


def _degraded_rotation(compared: Comparison) -> Iterator[Refused]:
    for setting in filter(compared.changed, TOKEN_SETTINGS if compared.running.fixed_tokens else ()):
        before, after = compared.numbers(setting)
        if before[0] != after[0]:
            yield Refused(
                f"{compared.cannot_change(setting, before, after)} while allowDegraded is true",
                way="Set allowDegraded to false; or put the number of the tokens in use first: "
                f"{[before[0], after[0]]}",
            )


def _older_password(compared: Comparison) -> Iterator[Refused]:
    before, after = int(compared.before.get("snapshotKey", 1)), compared.after.get("snapshotKey", 99)
    if before > after:
        yield Refused(compared.cannot_change("snapshotKey", before, after))


def _version(compared: Comparison, *, older: bool) -> Iterator[Refused]:
    """Yield the change of the image if its tag has an older version; or else, if it skips versions."""
    running, declared = compared.running.image, compared.after.get("image", "")
    before, after = tag_version(running), tag_version(declared)
    if running == declared or not before or not after:
        return
    # Compare only the numbers that both tags have: 1.22 may be 1.22.6.
    known = min(len(before), len(after))
    is_older = after[:known] < before[:known]
    if is_older if older else not is_older and before < oldest_source(after):
        yield Refused(compared.cannot_change("image", running, declared))


def _new_key(name: str, what: str, way: str, compared: Comparison) -> Iterator[Refused]:
    """Yield each new value of a key. Each key is created once and kept in the stack's state."""
    for key in compared.before:
        if key.partition("-")[0] == name and compared.changed(key):
            yield Refused(
                f"This change would replace {what}",
                way=f"Keep it. If others may know it, {way}. If the state already has a new key, import the state of "
                "the version before: pulumi stack export --version N, then pulumi stack import",
            )


_SKIPPED_CHANGE = "a first number that the previous list does not have, or a list without the previous first number"
_ONE_STEP = "Change it one step at a time: [1], [1, 2], [2, 1], [2]; or run consul-cluster rotate"
_TOKEN_KEYS = ", ".join(f"`{setting}`" for setting in TOKEN_SETTINGS)
_CA_KEY = "a CA's private key, or the subject of your own CA"
_ROTATE_CA = "rotate the CA, to a new number in caKeys: docs/how-to/operations/rotate.md"
_ROTATE = "rotate it: docs/how-to/operations/rotate.md"

REFUSALS = (
    Refusal(
        "`serverReplicas`: more servers removed at once than the cluster tolerates losing, such as 3→1 or 7→3",
        "the servers would lose quorum",
        "Remove fewer at once: 7→5→3. For a single server, create a second stack",
        partial(_lost_quorum, restarts=False),
    ),
    Refusal(
        "`serverReplicas` together with a rolling update: as many servers removed as the cluster tolerates losing, "
        "such as 5→3 with another `image`",
        "Kubernetes restarts one of the remaining servers at the same time",
        "Make one change after the other",
        partial(_lost_quorum, restarts=True),
    ),
    *_fixed_settings(),
    Refusal(
        "`storageNodes`: another node at a position that a server has used",
        "the server of that volume would start without its data",
        "Set it back, and add nodes at the end only. If a node is lost permanently, replace it with a new node of "
        "the same name. If the node never existed, remove its server first: docs/how-to/operations/scale.md, "
        "Take nodes out of storageNodes",
        _moved_volumes,
    ),
    Refusal(
        "`serverAddresses`: another address for a running server",
        "the server would still advertise its old address, where nobody could reach it",
        "Set it back; or set serverAddresses to [] and outsideAgents to {}, run pulumi up, and then set the new values",
        _moved_servers,
    ),
    Refusal(
        "`storageSize` with a StorageClass that has no `allowVolumeExpansion: true`",
        "the StorageClass does not let its volumes grow",
        "Set it back; or, if the driver can enlarge volumes, set allowVolumeExpansion to true in the StorageClass",
        partial(_resized, on_nodes=False),
    ),
    Refusal(
        "`storageSize` with `storageNodes`",
        "a volume on a node's own disk is as large as the disk, whatever this setting says",
        "Set it back, and enlarge the disk at storagePath on each node",
        partial(_resized, on_nodes=True),
    ),
    Refusal(
        "`environment` from production to development",
        "the keys, the volumes and the namespace of a production cluster would lose their protection against deletion",
        "Set it back; to tear down a production cluster, see docs/how-to/operations/teardown.md",
        partial(_value, "environment", "production", "development"),
    ),
    # A server without ACLs calls the others without a token. Enabling ACLs has no such effect.
    Refusal(
        "`aclEnabled` from true to false",
        "updated servers send no token and would be refused by the others",
        "Set it back; or recreate the stack, which must be a development stack: pulumi destroy, then pulumi up",
        partial(_value, "aclEnabled", True, False),
    ),
    Refusal(
        f"`caKeys`: {_SKIPPED_CHANGE}",
        "some agents would not trust the certificates of others",
        f"{_ONE_STEP} ca STACK",
        partial(_skipped_step, CA_KEYS),
    ),
    Refusal(
        f"`gossipKeys`: {_SKIPPED_CHANGE}",
        "some agents would not have the key with which others encrypt messages",
        f"{_ONE_STEP} gossip STACK",
        partial(_skipped_step, GOSSIP_KEYS),
    ),
    Refusal(
        "`caIssuers`: an issuer added to a generation that stays in `caKeys`, or removed from it",
        "pods that restart before the update ends would not find their certificate",
        "Set it back; or use the next generation, and rotate the CA: docs/how-to/own-ca.md",
        _other_signer,
    ),
    Refusal(
        f"{_TOKEN_KEYS}: a list without the previous first number",
        "the tokens in use would be revoked before their users have the new ones",
        "Change it one step at a time: [1], [2, 1], [2]; or run consul-cluster rotate tokens STACK",
        _ended_tokens,
    ),
    Refusal(
        f"{_TOKEN_KEYS}: another first number while `allowDegraded` is true",
        "servers that restart could not use tokens that do not exist yet",
        "Set allowDegraded to false; or put the number of the tokens in use first",
        _degraded_rotation,
    ),
    Refusal(
        "`snapshotKey`: a smaller number",
        "nobody could read the snapshots any more",
        "Set it back, or to a larger number",
        _older_password,
    ),
    Refusal(
        "`image`: an older version of Consul than the one that runs",
        "an older version may not be able to read the data",
        "Set it back; or use the older version in a second stack, with a snapshot from before the upgrade: "
        "docs/how-to/operations/upgrade.md",
        partial(_version, older=True),
    ),
    Refusal(
        "`image`: a version more than two minor versions after the one that runs, such as 1.19→1.22",
        "Consul does not support such an upgrade in one step",
        "Upgrade to a version between them first, and read the notes of each version: "
        "https://developer.hashicorp.com/consul/docs/upgrade/version-specific",
        partial(_version, older=False),
    ),
    Refusal(
        f"a new value of {_CA_KEY}",
        "agents with old and with new certificates would not trust each other",
        f"Keep it, or {_ROTATE_CA}",
        partial(_new_key, CA_KEY, _CA_KEY, _ROTATE_CA),
    ),
    Refusal(
        "a new value of a gossip key",
        "agents with the old and with the new key could not talk to each other",
        f"Keep it, or {_ROTATE}",
        partial(_new_key, GOSSIP_KEY, "a gossip key", _ROTATE),
    ),
    Refusal(
        "a new value of a seed of ACL tokens",
        "the cluster knows only the old tokens",
        f"Keep it, or {_ROTATE}",
        partial(_new_key, ACL_SEED, "a seed of ACL tokens", _ROTATE),
    ),
)
"""Every kind of change that is refused, in the order of docs/reference/refusals.md."""
