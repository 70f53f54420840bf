"""Patches of Kubernetes objects, such as Pulumi's ServicePatch. A patch declares only the fields that it changes.

https://www.pulumi.com/registry/packages/kubernetes/how-to-guides/managing-resources-with-server-side-apply/
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from .resources import Resource
from .values import dig, mapping, plain, sequence


def with_patches(stack: Sequence[Resource]) -> Sequence[Resource]:
    """Return the stack with each patch merged into the object that it changes.

    A patch remains a resource of its own if the stack does not declare the object.
    """
    merged = [resource for resource in stack if not resource.patch]
    for patch in (resource for resource in stack if resource.patch):
        targets = [index for index, resource in enumerate(merged) if _same_object(patch, resource)]
        for index in targets:
            merged[index] = replace(merged[index], properties=_merged(merged[index].properties, patch.properties))
        if not targets:
            merged.append(patch)
    return merged


def _same_object(patch: Resource, resource: Resource) -> bool:
    return resource.kubernetes and (patch.kind, patch.namespace, patch.name) == (
        resource.kind,
        resource.namespace,
        resource.name,
    )


def _merged(value: Any, patch: Any) -> Any:
    """Return a value after a server-side apply: objects and lists of named items are merged, others replaced."""
    value, patch = plain(value), plain(patch)
    if isinstance(value, Mapping) and isinstance(patch, Mapping):
        fields = mapping(value)
        return {**fields, **{key: _merged(fields.get(key), item) for key, item in mapping(patch).items()}}
    before, after = _by_name(value), _by_name(patch)
    return list(_merged(before, after).values()) if before and after else patch


def _by_name(items: Any) -> Mapping[Any, Any]:
    """Return a list's items by the field that identifies them; nothing if an item has no such field."""
    named = {dig(item, "name") or dig(item, "topologyKey"): item for item in sequence(items)}
    return {} if None in named else named
