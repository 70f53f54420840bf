"""What the stack's state keeps for the next update. migrations.py reads it. Pure.

Each update writes the record before it changes anything. It writes the mark when its health check has succeeded.
"""

import hashlib
import json
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any, NamedTuple, Self

from consul_cluster.settings import CoreSettings
from consul_cluster.settings.generations import CA_KEYS, CERTIFICATE_KEYS, KEY_SETTINGS, generations

FORMAT = 8
"""The number of the format that this version writes."""

FIXED = {
    entry.key: entry.setting.change.refused_because
    for entry in CoreSettings.entries()
    if entry.setting.change.refused_because
}
"""The settings that can never change: the reason, by key."""

# Keys of the record that several modules write or compare. The fields of Record explain them.
ACCESSORS = "accessors"
LOCAL_IMAGES = "localImages"
REVOKED_ACCESSORS = "revokedAccessors"
SECRET_KEYS = "secretKeys"  # noqa: S105 - the name of a list of keys
SERVER_SETTINGS = "serverSettings"
USED_ADD_ONS = "usedAddOns"
CA_KEY = "caKey"
GOSSIP_KEY = "gossipKey"
ACL_SEED = "aclSeed"
FINGERPRINTS = (CA_KEY, GOSSIP_KEY, ACL_SEED)

USED_VARIABLE = "USED_ADD_ONS"
"""The ACL Job's variable with the names in USED_ADD_ONS. A restore runs the steps of the others."""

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


@dataclass(frozen=True)
class Mark:
    """What a health check has confirmed of every agent: docs/adr/0026-a-new-ca-in-steps.md."""

    generations: Mapping[str, list[int]] = field(default_factory=lambda: generations({}))
    """The generations of keys, by setting, the one in use first."""
    acl_enabled: bool = False
    image: str = ""
    """Empty if an early version wrote the mark."""
    removed_cas: int = 0
    """How many CAs the agents no longer read from their files."""
    clients_restarted_for: int = 0
    """The value of `removed_cas` with which the clients have started. If smaller, they may trust a removed CA."""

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
        """Return whether the cluster has used an add-on. `traces` are what migrations.py finds instead of its name."""
        return self.unknown or not self.names.isdisjoint([add_on, *traces])


@dataclass(frozen=True)
class Record:
    """What the last update has recorded, whether it succeeded or not. Before the first update, it has no `values`."""

    values: Mapping[str, Any] = field(default_factory=dict[str, Any])
    """The record as the state has it. Only the comparison of two records, and the add-ons, read it by key."""
    mark: Mark | None = None
    """None if the cluster was never healthy."""
    format: int = 0
    """0 up to format 7, which have no number."""
    namespace: str = ""
    created_namespace: bool = True
    acl_enabled: bool = False
    server_replicas: int = 1
    storage_class: str = ""
    storage_nodes: tuple[str, ...] = ()
    storage_size: str = ""
    outside_agents: tuple[str, ...] = ()
    generations: Mapping[str, list[int]] = field(default_factory=dict[str, list[int]])
    """The declared generations of keys, by setting."""
    fingerprints: Mapping[str, str] = field(default_factory=dict[str, str])
    """The fingerprint of each generation of the keys in FINGERPRINTS, by its `generation_name`."""
    secret_keys: tuple[str, ...] = ()
    """The keys of the settings that are secrets."""
    configured_keys: Mapping[str, str] = field(default_factory=dict[str, str])
    """For each setting of a rotation, its key in the stack's configuration; empty if the program overrides it."""
    local_images: Mapping[str, str] = field(default_factory=dict[str, str])
    """The images of the local Kubernetes that have taken the place of defaults, by the setting's name."""
    server_settings: Mapping[str, str] = field(default_factory=dict[str, str])
    """A hash of each setting that servers know only from their start. It is empty up to format 2."""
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
        return self.mark is not None and self.generations != self.mark.generations

    @property
    def later_format(self) -> str:
        """Return why this version must leave the cluster alone; empty if it knows the record's format."""
        if self.format <= FORMAT:
            return ""
        return (
            f"A later version of consul-cluster has updated this stack: its state has format {self.format}, and this "
            f"version reads formats up to {FORMAT}. Use that version, or a later one"
        )

    def restarts_servers(self, settings: CoreSettings) -> bool:
        """Return whether these settings restart the servers. They do if the record has no hashes."""
        return not self.server_settings or bool(_RESTARTING & self.changed_server_settings(settings))

    def changed_server_settings(self, settings: CoreSettings) -> set[str]:
        """Return the keys with another hash. A setting that the record lacks had the effect of its default."""
        defaults = {entry.key: _hash(entry.default_value()) for entry in settings.entries() if not entry.required}
        before = {**defaults, **self.server_settings}
        return {key for key, declared in _server_settings(settings).items() if before[key] != declared}

    def following(self, settings: CoreSettings, attempt: int, servers: int, interruptions: int) -> dict[str, Any]:
        """Return the next record as the state keeps it, except what the phase `record` adds."""
        is_new = self.mark is None and settings.namespace not in self.namespaces
        origin = settings.origin
        rotated = KEY_SETTINGS if origin.config_name else ()
        return {
            **recorded_settings(settings),
            "format": FORMAT,
            SERVER_SETTINGS: _server_settings(settings),
            "attempt": attempt,
            "serversSoFar": servers,
            "namespaces": [*self.namespaces, *[settings.namespace] * is_new],
            "interruptions": interruptions,
            "outsideAgents": [*settings.outside_agents],
            "configuredKeys": {
                key: "" if key in origin.python_keys else f"{origin.config_name}:{key}" for key in rotated
            },
            # The policies accept servers without protection only while a cluster starts over.
            **({"startsOver": True} if attempt > 1 and self.mark is None else {}),
        }


def recorded_settings(settings: CoreSettings) -> dict[str, Any]:
    """Return the settings that a later change is compared with, by key, and the keys of those that are secrets."""
    values = settings.model_dump(mode="json", by_alias=True)
    recorded = {key: value for key, value in values.items() if key in _RECORDED}
    return recorded | ({SECRET_KEYS: [*settings.secrets]} if settings.secrets else {})


def _server_settings(settings: CoreSettings) -> dict[str, str]:
    values = settings.model_dump(mode="json", by_alias=True, exclude_none=True)
    return {
        entry.key: _hash(values[entry.key])
        for entry in settings.entries()
        if entry.setting.change.restarts_servers or entry.key in _KNOWN_FROM_START
    }


def _hash(value: Any) -> str:
    return hashlib.sha256(json.dumps(value, sort_keys=True).encode()).hexdigest()[:16]
