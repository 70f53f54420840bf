"""Compare the objects in a stack's state with those in Kubernetes. Pure.

A declared field has changed if its value is neither the declared one nor the recorded one. The recorded value includes
what admission rewrites in each of Pulumi's requests, but the provider can record an object's previous version. Until
the next refresh, a field that such an update has removed counts as changed.

Secret values are encrypted in the state. But whoever changes or removes a field also takes it from its field manager:
https://kubernetes.io/docs/reference/using-api/server-side-apply/#field-management
"""

import json
from collections.abc import Iterator, Mapping
from typing import Any

from consul_cluster.basics.identity import REVISION_ANNOTATION
from consul_cluster.basics.kubectl import Object
from consul_cluster.cli.recorded_clusters import IGNORED, INPUTS, SECRET
from consul_cluster.resources.kubernetes.annotations import PATCH_FORCE

_PULUMI = "pulumi-kubernetes"
_NAMED_FIELDS = 3

# Kubernetes completes this field when it binds the volume.
_BOUND = "spec.claimRef"


def drift(recorded: Object, live: Object | None, namespace: str) -> str:
    """Return what others have done to an object, and what helps; an empty string if nothing.

    `recorded` is the object as the state has it, and `namespace` that of the cluster.
    """
    metadata = recorded["metadata"]
    place = f"{metadata['namespace']}/" if metadata.get("namespace", namespace) != namespace else ""
    subject = f"The {recorded['kind']} {place}{metadata['name']}"
    if live is None:
        return f"{subject} is missing: run pulumi up --refresh"
    if patch := _restored_selector(recorded.get(INPUTS, {}), live):
        return (
            f"{subject} has a selector to which somebody has added. Pulumi does not see additions: run kubectl -n "
            f"{metadata['namespace']} patch {recorded['kind'].lower()} {metadata['name']} --type=json -p '{patch}'"
        )
    declared = recorded.get(INPUTS, {})
    lost = _owned(recorded, recorded.get("__fieldManager", _PULUMI)) - _owned(live, _PULUMI)
    changed = lost or {path.removeprefix(".") for path in _other_values(declared, recorded, live, "")}
    if not (fields := sorted(path for path in changed if not path.startswith((_BOUND, *recorded.get(IGNORED, ()))))):
        return ""
    managers = {entry["manager"] for entry in live["metadata"].get("managedFields", ())}
    authors = sorted(
        manager
        for manager in managers
        if not manager.startswith(_PULUMI) and any(each.startswith((*_owned(live, manager),)) for each in fields)
    )
    # Only the program writes a revision. Pulumi records it when the rolling update has ended.
    if not authors and _revision(live) not in (None, _revision(recorded)):
        return (
            f"{subject} has a change from an update that has not finished. To roll it back, restore the setting and "
            "run pulumi up: docs/how-to/operations/upgrade.md, Roll back a change. To keep it, only run pulumi up"
        )
    more = f" and {len(fields) - _NAMED_FIELDS} more fields" * (len(fields) > _NAMED_FIELDS)
    # Without force, Pulumi's preview reports a conflict with the field's new manager.
    is_forced = PATCH_FORCE.keys() <= declared.get("metadata", {}).get("annotations", {}).keys()
    return (
        f"{subject} was changed by {' and '.join(authors) or 'somebody else'}, in {', '.join(fields[:_NAMED_FIELDS])}"
        f"{more}: run {'' if is_forced else 'PULUMI_K8S_ENABLE_PATCH_FORCE=true '}pulumi up --refresh"
    )


def _revision(subject: Object) -> str | None:
    return subject["metadata"].get("annotations", {}).get(REVISION_ANNOTATION)


def _other_values(declared: Any, recorded: Any, live: Any, path: str) -> Iterator[str]:
    """Yield the declared paths whose live value is neither declared nor recorded, except those with a secret."""
    if all(isinstance(each, dict) for each in (declared, recorded, live)) and SECRET not in recorded:
        for key in declared:
            yield from _other_values(declared[key], recorded.get(key), live.get(key), f"{path}.{key}")
    # The state omits null values, which the items of a list may have.
    elif all(isinstance(each, list) for each in (declared, recorded, live)) and len(recorded) == len(live):
        for index, items in enumerate(zip(declared, recorded, live, strict=False)):
            yield from _other_values(*items, f"{path}[{index}]")
    elif live not in (declared, recorded) and SECRET not in str(recorded):
        yield path


def _restored_selector(declared: Object, live: Object) -> str:
    """Return the JSON patch that removes what others have added to an object's selector; nothing if they have not."""
    for key in ("selector", "podSelector"):
        own, found = (each.get("spec", {}).get(key) for each in (declared, live))
        if own is not None and found and SECRET not in str(own) and _keys(found) - _keys(own):
            return json.dumps([{"op": "replace", "path": f"/spec/{key}", "value": own}])
    return ""


def _keys(selector: Mapping[str, Any]) -> set[str]:
    return {*selector, *selector.get("matchLabels", ())}


def _owned(subject: Object, manager: str) -> set[str]:
    """Return the paths of the fields that belong to the managers whose names begin with `manager`."""
    entries = (each for each in subject["metadata"].get("managedFields", ()) if each["manager"].startswith(manager))
    return {path.removeprefix(".") for entry in entries for path in _paths(entry.get("fieldsV1", {}), "")}


def _paths(fields: Mapping[str, Any], start: str) -> Iterator[str]:
    """Yield the leaves of a set of fields. A key is `f:NAME`, or `k:KEYS` or `v:VALUE` for an item of a list."""
    for key, below in fields.items():
        kind, _, name = key.partition(":")
        item = ",".join(map(str, json.loads(name).values())) if kind == "k" else name
        if key != ".":
            path = f"{start}.{name}" if kind == "f" else f"{start}[{item}]"
            yield from _paths(below, path) if below.keys() - {"."} else [path]
