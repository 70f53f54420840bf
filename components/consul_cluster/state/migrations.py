"""Read the record and the mark of every format, for the program and for the command. Pure.

| format | what is new |
|---|---|
| 1 | the settings that cannot change, and the keys' fingerprints |
| 2 | the mark, attempts, generations of keys, accessor IDs, and one hash of the servers' settings |
| 3 | a hash for each of the servers' settings |
| 6 | the names of the add-ons that the cluster has used |
| 8 | the number of the format, the keys of the configuration, and the local images |

Formats 4, 5 and 7 have the record of their predecessors, and other resources. Numbers in the state are floats.
"""

import hashlib
import json
from collections.abc import Mapping
from typing import Any, cast

from consul_cluster.basics.identity import REVISION_ANNOTATION
from consul_cluster.basics.naming import Naming
from consul_cluster.engine.stack import State
from consul_cluster.settings import CoreSettings
from consul_cluster.settings.generations import generations
from consul_cluster.state.record import (
    ACCESSORS,
    FINGERPRINTS,
    FORMAT,
    LOCAL_IMAGES,
    MARK_SUFFIX,
    REVOKED_ACCESSORS,
    SECRET_KEYS,
    SERVER_SETTINGS,
    USED_ADD_ONS,
    USED_VARIABLE,
    Accessors,
    Mark,
    Record,
    UsedAddOns,
)
from consul_cluster.state.stack_state import CONFIG_MAP_TYPE, STASH_TYPE, objects_in, outputs_of

# Format 2 of the record has one hash of these settings, in this order. Those with a question mark count only if they
# differ from their default.
_FORMAT_2 = """
    environment image server_replicas server_resources storage_nodes ca_keys ca_certificates? ca_issuers? gossip_keys
    management_keys agent_keys metrics_keys service_keys priority? zone_spread? openshift? image_pull_secrets?
    extra_metadata? extra_environment? extra_volumes? sidecars? log_json? recursors? metrics_sinks? ui_metrics_url?
    server_config? client_config? acl_enabled server_addresses? monitoring priority_class node_selector tolerations
    raft_multiplier log_level
"""


def read_record(naming: Naming, state: State) -> Record:
    """Return the record in a cluster's part of the stack's state."""
    if not (stashes := outputs_of(state, STASH_TYPE, naming.name)):
        return Record()
    urn, outputs = stashes.popitem()
    stored, marked = outputs["input"], state.get(f"{urn}{MARK_SUFFIX}")
    if (number := int(stored.get("format", 0))) > FORMAT:
        # Its keys may have other meanings.
        return Record(format=number)
    # Format 1 always created its namespace.
    values: dict[str, Any] = {"createNamespace": True, **stored}
    attempt, acl_enabled = int(values.get("attempt", 0)), bool(values.get("aclEnabled"))
    nodes = tuple(values.get("storageNodes", ()))
    return Record(
        values=values,
        # Format 1 has no mark. It refused changes from the first update on, as if the cluster was healthy.
        mark=_read_mark(marked and marked["input"], acl_enabled=acl_enabled) if marked or not attempt else None,
        format=number,
        namespace=values.get("namespace", ""),
        created_namespace=values["createNamespace"],
        acl_enabled=acl_enabled,
        server_replicas=int(values.get("serverReplicas", 1)),
        storage_class=values.get("storageClass", ""),
        storage_nodes=nodes,
        storage_size=values.get("storageSize", ""),
        outside_agents=tuple(values.get("outsideAgents", ())),
        generations=generations(values),
        fingerprints={key: value for key, value in values.items() if key.partition("-")[0] in FINGERPRINTS},
        secret_keys=tuple(values.get(SECRET_KEYS, ())),
        configured_keys=values.get("configuredKeys", {}),
        local_images=values.get(LOCAL_IMAGES, {}),
        server_settings=values.get(SERVER_SETTINGS, {}),
        attempt=attempt,
        # Format 1 did not count the servers, and protected the volumes of all nodes.
        servers_so_far=int(values.get("serversSoFar", len(nodes))),
        namespaces=tuple(values.get("namespaces", ())),
        interruptions=int(values.get("interruptions", 0)),
        accessors=Accessors(frozenset(values.get(ACCESSORS, ())), frozenset(values.get(REVOKED_ACCESSORS, ()))),
        used_add_ons=_used_add_ons(naming, values, state),
    )


def needs_new_servers(last: Record, settings: CoreSettings) -> bool:
    """Return whether servers that wait for their first leader have started with other settings than these."""
    if last.server_settings:
        return bool(last.changed_server_settings(settings))
    return (last.values["servers"], last.storage_size) != (_format_2_hash(settings), settings.storage_size)


def is_outdated(stateful_set: Mapping[str, Any]) -> bool:
    """Return whether the servers are of a format without REVISION_ANNOTATION, so that any update restarts them."""
    return REVISION_ANNOTATION not in stateful_set.get("metadata", {}).get("annotations", ())


def _read_mark(stored: Any, *, acl_enabled: bool) -> Mark:
    """Return a mark. Early ones are missing, or `true`, or lack `aclEnabled` and some keys."""
    values = cast("Mapping[str, Any]", stored if isinstance(stored, Mapping) else {})
    return Mark(
        generations=generations(values),
        acl_enabled=bool(values.get("aclEnabled", acl_enabled)),
        image=str(values.get("image", "")),
        removed_cas=int(values.get("removedCas", 0)),
        clients_restarted_for=int(values.get("clientsRestartedFor", 0)),
    )


def _used_add_ons(naming: Naming, record: Mapping[str, Any], state: State) -> UsedAddOns:
    """Return what the record and the ACL Job in the state say about the add-ons.

    The Job knows more than the record after an update that has left the record out, and after an adoption. Up to
    format 5, neither has names. An add-on then shows in the Job's files, and in its variables that have a value.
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


def _format_2_hash(settings: CoreSettings) -> str:
    values = settings.model_dump(mode="json")
    defaults = {f"{entry.name}?": entry.default for entry in settings.entries()}
    names = [name for name in _FORMAT_2.split() if getattr(settings, name.strip("?")) != defaults.get(name, ...)]
    counted = {name.strip("?"): values[name.strip("?")] for name in names}
    return hashlib.sha256(json.dumps(counted, separators=(",", ":"), ensure_ascii=False).encode()).hexdigest()[:16]
