"""What the stack's state keeps for the next update, and how its earlier formats are read. Pure.

Each update writes the record before it changes anything. It writes the mark when its health check has succeeded.
Numbers in the state are floats.
"""

import hashlib
import json
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any, NamedTuple, Self, cast

from consul_cluster.basics.naming import Naming
from consul_cluster.engine.stack import State
from consul_cluster.settings import CoreSettings
from consul_cluster.settings.generations import CA_KEYS, CERTIFICATE_KEYS, KEY_SETTINGS, generations
from consul_cluster.state.stack_state import CONFIG_MAP_TYPE, STASH_TYPE, objects_in, outputs_of

FIXED = {
    entry.key: entry.setting.change.refused_because
    for entry in CoreSettings.entries()
    if entry.setting.change.refused_because
}
"""The settings that can never change: the reason, by key."""

# Keys of the record: the accessor IDs of the declared ACL tokens, those of tokens that were declared before, the
# fingerprints of the first CA key, gossip key and seed of ACL tokens, the keys of the settings that are secrets, a hash
# of each setting that servers know only from their start, and the names of the add-ons that may have data in Consul.
ACCESSORS = "accessors"
REVOKED_ACCESSORS = "revokedAccessors"
CA_KEY = "caKey"
GOSSIP_KEY = "gossipKey"
ACL_SEED = "aclSeed"
SECRET_KEYS = "secretKeys"  # noqa: S105 - the name of a list of keys
SERVER_SETTINGS = "serverSettings"
USED_ADD_ONS = "usedAddOns"

CONFIGURED_KEYS = "configuredKeys"
"""The key of the record for the result of `configured_keys`."""

USED_VARIABLE = "USED_ADD_ONS"
"""The ACL Job's variable with the names of those add-ons. A restore runs the steps of the others."""

MARK_SUFFIX = "-healthy"
"""The end of the mark's name; the beginning is the component's name."""

_RECORDED = {entry.key for entry in CoreSettings.entries() if entry.setting.change.recorded}
_RESTARTING = {entry.key for entry in CoreSettings.entries() if entry.setting.change.restarts_servers}

# Settings besides those that restart the servers. Servers that wait for their first leader know only the number, the
# nodes, the CAs and the keys that were declared when they started. Kubernetes resizes no claim without a volume.
_KNOWN_FROM_START = {
    *("serverReplicas", "storageNodes", "storageSize", "caCertificates", "caIssuers"),
    *({*KEY_SETTINGS} - {CERTIFICATE_KEYS}),
}

# Format 2 of the record has one hash of these settings, in this order. Those with a question mark count only if they
# differ from their default.
_FORMAT_2 = """
    environment image server_replicas server_resources storage_nodes ca_keys ca_certificates? ca_issuers? gossip_keys
    management_keys agent_keys metrics_keys service_keys priority? zone_spread? openshift? image_pull_secrets?
    extra_metadata? extra_environment? extra_volumes? sidecars? log_json? recursors? metrics_sinks? ui_metrics_url?
    server_config? client_config? acl_enabled server_addresses? monitoring priority_class node_selector tolerations
    raft_multiplier log_level
"""


@dataclass(frozen=True)
class Mark:
    """What a health check has confirmed of every agent: docs/adr/0026-a-new-ca-in-steps.md."""

    generations: Mapping[str, list[int]] = field(default_factory=lambda: {key: [1] for key in KEY_SETTINGS})
    """The generations of keys, by setting, the one in use first."""
    acl_enabled: bool = False
    image: str = ""
    """Empty if an early version wrote the mark."""
    removed_cas: int = 0
    """How many CAs the agents no longer read from their files."""
    clients_restarted_for: int = 0
    """The value of `removed_cas` with which the clients have started. If smaller, they may trust a removed CA."""

    @classmethod
    def read(cls, stored: Any, *, acl_enabled: bool = False) -> Self:
        """Return a mark from the state. Early ones are missing, or `true`, or lack `aclEnabled` and some keys."""
        values = {**cls().generations, **(cast("Mapping[str, Any]", stored) if isinstance(stored, Mapping) else {})}
        counts = (int(cast("Any", values.get(key, 0))) for key in ("removedCas", "clientsRestartedFor"))
        enabled, image = bool(values.get("aclEnabled", acl_enabled)), str(values.get("image", ""))
        return cls(generations(values), enabled, image, *counts)

    def following(self, settings: Mapping[str, Any]) -> dict[str, Any]:
        """Return the next mark as the state keeps it. `settings` are the values by key."""
        declared = generations(settings)
        return {
            **declared,
            "aclEnabled": settings["aclEnabled"],
            "image": settings["image"],
            "removedCas": self.removed_cas + len({*self.generations[CA_KEYS]} - {*declared[CA_KEYS]}),
            "clientsRestartedFor": self.removed_cas,
        }


class Accessors(NamedTuple):
    """The accessor IDs of the ACL tokens that an update has declared, and of those that were declared before it."""

    declared: frozenset[str] = frozenset()
    revoked: frozenset[str] = frozenset()

    @classmethod
    def in_files(cls, files: Mapping[str, str]) -> Self:
        """Return the IDs in the files of the ACL Job's ConfigMap."""
        return cls(*(frozenset(files.get(key, "").split()) for key in cls._fields))

    def files(self) -> dict[str, str]:
        """Return the IDs as files of that ConfigMap."""
        return {key: "".join(f"{id_}\n" for id_ in sorted(ids)) for key, ids in zip(self._fields, self, strict=True)}

    def following(self, declared: Iterable[str]) -> "Accessors":
        """Return the IDs of the next update, which declares these."""
        return Accessors(frozenset(declared), (self.declared | self.revoked).difference(declared))


class UsedAddOns(NamedTuple):
    """The add-ons that may have left data in Consul: docs/adr/0056-a-plain-cluster-runs-no-add-on.md."""

    names: frozenset[str] = frozenset()
    unknown: bool = False
    """Whether all count."""

    def has(self, add_on: str, *traces: str) -> bool:
        """Return whether the cluster has used an add-on.

        Up to format 5, the record has no names. An add-on then shows in `traces`: the ACL Job's files, and its
        variables that have a value.
        """
        return self.unknown or not self.names.isdisjoint([add_on, *traces])


@dataclass(frozen=True)
class Record:
    """What the last update has recorded, whether it succeeded or not. It is empty before the first update."""

    values: Mapping[str, Any] = field(default_factory=dict[str, Any])
    """The settings that a change is compared with, the keys' fingerprints, and what add-ons record, by key."""
    mark: Mark | None = None
    """None if the cluster was never healthy."""
    attempt: int = 0
    """The number of the attempt to create the cluster. It stays 0 for a cluster of format 1."""
    servers_so_far: int = 0
    namespaces: tuple[str, ...] = ()
    """The namespaces of all attempts."""
    interruptions: int = 0
    """How many updates had to run the pre-flight check although the settings were the same."""
    accessors: Accessors = field(default=Accessors())
    used_add_ons: UsedAddOns = field(default=UsedAddOns())

    @property
    def changes_keys(self) -> bool:
        """Return whether the last update has declared other keys than a health check has confirmed."""
        return self.mark is not None and Mark.read(self.values).generations != self.mark.generations

    def needs_new_servers(self, settings: CoreSettings) -> bool:
        """Return whether servers that wait for their first leader have started with other settings than these."""
        if SERVER_SETTINGS in self.values:
            return bool(self._changed(settings))
        return (self.values["servers"], self.values["storageSize"]) != (_format_2(settings), settings.storage_size)

    def restarts_servers(self, settings: CoreSettings) -> bool:
        """Return whether these settings restart the servers. They do if the record has an early format."""
        return SERVER_SETTINGS not in self.values or bool(_RESTARTING & self._changed(settings))

    def _changed(self, settings: CoreSettings) -> set[str]:
        """Return the keys with another hash. A setting that the record lacks had the effect of its default."""
        defaults = {entry.key: _hash(entry.default_value()) for entry in settings.entries() if not entry.required}
        before = defaults | self.values[SERVER_SETTINGS]
        return {key for key, declared in server_settings(settings).items() if before[key] != declared}


def recorded_settings(settings: CoreSettings) -> dict[str, Any]:
    """Return the settings that a later change is compared with, by key, and the keys of those that are secrets."""
    values = settings.model_dump(mode="json", by_alias=True)
    recorded = {key: value for key, value in values.items() if key in _RECORDED}
    return recorded | ({SECRET_KEYS: [*settings.secrets]} if settings.secrets else {})


def configured_keys(settings: CoreSettings) -> dict[str, str]:
    """Return, for each setting of a rotation, its key in the stack's configuration; empty if the program overrides it.

    Return nothing if the program does not use `Settings.from_config`.
    """
    origin = settings.origin
    keys = KEY_SETTINGS if origin.config_name else ()
    return {key: "" if key in origin.python_keys else f"{origin.config_name}:{key}" for key in keys}


def server_settings(settings: CoreSettings) -> dict[str, str]:
    """Return a hash of each setting that servers know only from their start, by the setting's key."""
    values = settings.model_dump(mode="json", by_alias=True, exclude_none=True)
    known = (
        each for each in settings.entries() if each.setting.change.restarts_servers or each.key in _KNOWN_FROM_START
    )
    return {entry.key: _hash(values[entry.key]) for entry in known}


def read_record(naming: Naming, state: State) -> Record:
    """Return the record in a cluster's part of the stack's state."""
    if not (stashes := outputs_of(state, STASH_TYPE, naming.name)):
        return Record()
    urn, outputs = stashes.popitem()
    values, marked = outputs["input"], state.get(f"{urn}{MARK_SUFFIX}")
    attempt = int(values.get("attempt", 0))
    mark = Mark.read(marked and marked["input"], acl_enabled=bool(values.get("aclEnabled")))
    return Record(
        values=values,
        # Format 1 has no mark. It refused changes from the first update on, as if the cluster was healthy.
        mark=mark if marked or not attempt else None,
        attempt=attempt,
        # It did not count the servers either, and protected the volumes of all nodes.
        servers_so_far=int(values.get("serversSoFar", len(values.get("storageNodes", ())))),
        namespaces=tuple(values.get("namespaces", ())),
        interruptions=int(values.get("interruptions", 0)),
        accessors=Accessors(frozenset(values.get(ACCESSORS, ())), frozenset(values.get(REVOKED_ACCESSORS, ()))),
        used_add_ons=_used_add_ons(naming, values, state),
    )


def _used_add_ons(naming: Naming, record: Mapping[str, Any], state: State) -> UsedAddOns:
    """Return what the record and the ACL Job in the state say about the add-ons.

    The Job knows more than the record after an update that has left the record out, and after an adoption.
    """
    job, files = (
        next(objects_in(state, kind, naming.acl, naming.namespace), dict[str, Any]())
        for kind in ("kubernetes:batch/v1:Job", CONFIG_MAP_TYPE)
    )
    pod = job.get("spec", {}).get("template", {}).get("spec", {})
    variables = {
        each["name"]: each.get("value", "")
        for container in pod.get("containers", ())
        for each in container.get("env", ())
    }
    if USED_ADD_ONS in record or USED_VARIABLE in variables:
        return UsedAddOns(frozenset([*record.get(USED_ADD_ONS, ()), *variables.get(USED_VARIABLE, "").split()]))
    mounted = [volume["configMap"]["name"] for volume in pod.get("volumes", ()) if "configMap" in volume]
    if files and files["metadata"]["name"] in mounted and job.get("status", {}).get("succeeded"):
        return UsedAddOns(frozenset([*files["data"], *(name for name, value in variables.items() if value)]))
    # The last update may have turned an add-on off, and ended before its Job had cleaned up.
    # A new cluster, or one without ACLs, has never had this Job.
    return UsedAddOns(unknown=bool(record.get("aclEnabled")))


def _hash(value: Any, **layout: Any) -> str:
    return hashlib.sha256(json.dumps(value, **layout or {"sort_keys": True}).encode()).hexdigest()[:16]


def _format_2(settings: CoreSettings) -> str:
    values = settings.model_dump(mode="json")
    defaults = {f"{entry.name}?": entry.default for entry in settings.entries()}
    names = [name for name in _FORMAT_2.split() if getattr(settings, name.strip("?")) != defaults.get(name, ...)]
    counted = {name.strip("?"): values[name.strip("?")] for name in names}
    return _hash(counted, separators=(",", ":"), ensure_ascii=False)
