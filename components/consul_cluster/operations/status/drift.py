"""Compare the objects in a stack's state with those in Kubernetes. Pure.

Whoever changes or removes a field takes it from its field manager. So the fields that Pulumi has lost are those that
others have changed. This needs no value of a Secret, and ignores what admission rewrites in each of Pulumi's requests:
https://kubernetes.io/docs/reference/using-api/server-side-apply/#field-management
"""

import json
from collections.abc import Iterator, Mapping
from typing import Any

from consul_cluster.basics.kubectl import Object

INPUTS = "__inputs"
"""The key under which a recorded object has its declaration."""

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
    lost = _owned(recorded, recorded.get("__fieldManager", _PULUMI)) - _owned(live, _PULUMI)
    if not (fields := sorted(path for path in lost if not path.startswith(_BOUND))):
        return ""
    managers = [entry["manager"] for entry in live["metadata"].get("managedFields", ())]
    authors = sorted({manager for manager in managers if lost & _owned(live, manager)})
    more = f" and {len(fields) - _NAMED_FIELDS} more fields" * (len(fields) > _NAMED_FIELDS)
    # Pulumi takes fields back from kubectl, but reports a conflict with other programs.
    forced = "PULUMI_K8S_ENABLE_PATCH_FORCE=true " * any(not author.startswith("kubectl") for author in authors)
    return (
        f"{subject} was changed by {' and '.join(authors) or 'somebody else'}, in {', '.join(fields[:_NAMED_FIELDS])}"
        f"{more}: run {forced}pulumi up --refresh"
    )


def _restored_selector(declared: Object, live: Object) -> str:
    """Return the JSON patch that removes what others have added to an object's selector; nothing if they have not."""
    for key in ("selector", "podSelector"):
        own, found = (each.get("spec", {}).get(key) for each in (declared, live))
        if own is not None and found and "ciphertext" not in str(own) and _keys(found) - _keys(own):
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
