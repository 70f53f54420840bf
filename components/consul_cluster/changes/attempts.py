"""Attempts to create a cluster: one that was never healthy starts over when its servers need other settings. Pure."""

import hashlib
import json
from collections.abc import Mapping
from typing import Any

from consul_cluster.settings import CoreSettings, Entry
from consul_cluster.settings.generations import CERTIFICATE_KEYS, KEY_SETTINGS

SERVER_SETTINGS = "serverSettings"
"""The key of the record with a hash of each setting that servers know only from their start, by the setting's key."""

# Settings besides those that restart the servers. Servers that wait for their first leader know only the number, the
# nodes, the CAs and the keys that were declared when they started. Kubernetes resizes no claim without a volume.
_KNOWN_FROM_START = {
    *("serverReplicas", "storageNodes", "storageSize", "caCertificates", "caIssuers"),
    *({*KEY_SETTINGS} - {CERTIFICATE_KEYS}),
}


def server_settings(settings: CoreSettings) -> dict[str, str]:
    """Return a hash of each setting that servers know only from their start, by the setting's key."""
    values = settings.model_dump(mode="json", by_alias=True, exclude_none=True)
    return {entry.key: _hash(values[entry.key]) for entry in settings.entries() if _is_known_from_start(entry)}


def needs_new_servers(record: Mapping[str, Any], settings: CoreSettings) -> bool:
    """Return whether servers that wait for their first leader have started with other settings than these.

    `record` is that of the last update. A setting that it lacks did not exist then, and had the effect of its default.
    """
    if SERVER_SETTINGS not in record:
        return record["servers"] != _hash_of_format_2(settings) or record["storageSize"] != settings.storage_size
    return bool(_changed(record, settings))


def restarts_servers(record: Mapping[str, Any], settings: CoreSettings) -> bool:
    """Return whether the servers restart after the update of this `record`. They do if it has an early format."""
    restarting = {entry.key for entry in settings.entries() if entry.setting.change.restarts_servers}
    return SERVER_SETTINGS not in record or bool(restarting & _changed(record, settings))


def _changed(record: Mapping[str, Any], settings: CoreSettings) -> set[str]:
    defaults = {entry.key: _hash(entry.default_value()) for entry in settings.entries() if not entry.required}
    before = defaults | record[SERVER_SETTINGS]
    return {key for key, now in server_settings(settings).items() if before[key] != now}


def _is_known_from_start(entry: Entry) -> bool:
    return entry.setting.change.restarts_servers or entry.key in _KNOWN_FROM_START


def _hash(value: Any) -> str:
    return hashlib.sha256(json.dumps(value, sort_keys=True).encode()).hexdigest()[:16]


# Format 2 of the record has one hash of these settings, in this order. Those with a question mark count only if they
# differ from their default.
_FORMAT_2 = """
    environment image server_replicas server_resources storage_nodes ca_keys ca_certificates? ca_issuers? gossip_keys
    management_keys agent_keys metrics_keys service_keys priority? zone_spread? openshift? image_pull_secrets?
    extra_metadata? extra_environment? extra_volumes? sidecars? log_json? recursors? metrics_sinks? ui_metrics_url?
    server_config? client_config? acl_enabled server_addresses? monitoring priority_class node_selector tolerations
    raft_multiplier log_level
"""


def _hash_of_format_2(settings: CoreSettings) -> str:
    values = settings.model_dump(mode="json")
    defaults = {f"{entry.name}?": entry.default for entry in settings.entries()}
    names = [name for name in _FORMAT_2.split() if getattr(settings, name.strip("?")) != defaults.get(name, ...)]
    counted = {name.strip("?"): values[name.strip("?")] for name in names}
    text = json.dumps(counted, separators=(",", ":"), ensure_ascii=False)
    return hashlib.sha256(text.encode()).hexdigest()[:16]
