"""The record, which the stack's state keeps for the next update: settings, and fingerprints of the keys. Pure."""

from typing import Any

from consul_cluster.settings import CoreSettings

FIXED = {
    entry.key: entry.setting.change.refused_because
    for entry in CoreSettings.entries()
    if entry.setting.change.refused_because
}
"""The settings that can never change: the reason, by key."""

# Keys of the record: the accessor IDs of the declared ACL tokens, those of tokens that were declared before, the
# fingerprints of the first CA key, gossip key and seed of ACL tokens, and the keys of the settings that are secrets.
ACCESSORS = "accessors"
REVOKED_ACCESSORS = "revokedAccessors"
CA_KEY = "caKey"
GOSSIP_KEY = "gossipKey"
ACL_SEED = "aclSeed"
SECRET_KEYS = "secretKeys"  # noqa: S105 - the name of a list of keys

_RECORDED = {entry.key for entry in CoreSettings.entries() if entry.setting.change.recorded}


def record(settings: CoreSettings) -> dict[str, Any]:
    """Return the settings that a later change is compared with, by key, and the keys of those that are secrets."""
    values = settings.model_dump(mode="json", by_alias=True)
    recorded = {key: value for key, value in values.items() if key in _RECORDED}
    return recorded | ({SECRET_KEYS: [*settings.secrets]} if settings.secrets else {})
