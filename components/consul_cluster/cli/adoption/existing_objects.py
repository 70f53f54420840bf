"""Match declared resources with existing Kubernetes objects. Pure.

`pulumi import` would record every field as an input, also those that Kubernetes sets, and the next update would replace
the StatefulSets.
"""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any

from consul_cluster.basics.kubectl import Object
from consul_cluster.cli.adoption.live_values import GENERATED

Resource = dict[str, Any]
"""A resource as Pulumi's state has it."""


def existing(declared: Iterable[Resource], objects: Sequence[Object], before: Iterable[str]) -> Iterator[Resource]:
    """Yield the declared resources whose objects exist. `pulumi refresh` completes them.

    `declared` are the resources that an update would create, in its order. `objects` have their managed fields.
    `before` are the URNs that the state has already.
    """
    known = {*before}
    for resource in declared:
        if not (found := _counterpart(resource["inputs"], objects)):
            continue
        metadata = found["metadata"]
        inputs = {**resource["inputs"], "metadata": {**resource["inputs"]["metadata"], "name": metadata["name"]}}
        yield {
            **resource,
            "id": "/".join(metadata[key] for key in ("namespace", "name") if key in metadata),
            "inputs": inputs,
            "outputs": {
                "__fieldManager": _manager(metadata, inputs, is_patch=resource["type"].endswith("Patch")),
                "__initialApiVersion": inputs["apiVersion"],
                "__inputs": inputs,
            },
            "dependencies": [urn for urn in resource.get("dependencies", ()) if urn in known],
            "propertyDependencies": {
                name: [urn for urn in urns if urn in known]
                for name, urns in resource.get("propertyDependencies", {}).items()
            },
        }
        known.add(resource["urn"])


def has_generated_name(inputs: Mapping[str, Any]) -> bool:
    """Return whether Pulumi generates the name of the object with these inputs."""
    return "pulumi.com/autonamed" in inputs["metadata"].get("annotations", {})


def _counterpart(inputs: Mapping[str, Any], objects: Sequence[Object]) -> Object | None:
    """Return the object of a resource with these inputs, or None.

    If Pulumi generates the name, prefer an object with the same data, then the newest.
    """
    name = re.escape(inputs["metadata"]["name"])
    if has_generated_name(inputs):
        name = re.sub(f"{GENERATED}$", GENERATED, name)
    candidates = [
        each
        for each in objects
        if each["kind"] == inputs["kind"]
        and each["metadata"].get("namespace") == inputs["metadata"].get("namespace")
        and re.fullmatch(name, each["metadata"]["name"])
        # A Job of a CronJob could have such a name too.
        and "ownerReferences" not in each["metadata"]
    ]
    return max(
        candidates,
        key=lambda each: (each.get("data") == inputs.get("data"), each["metadata"]["creationTimestamp"]),
        default=None,
    )


def _manager(metadata: Mapping[str, Any], inputs: Mapping[str, Any], *, is_patch: bool) -> str:
    """Return the field manager of the lost state: only it can remove fields.

    Pulumi's objects have labels and its patches have none, which tells their managers apart. Several stacks may patch
    a ConfigMap or a namespace, each with its own keys or annotations.
    https://kubernetes.io/docs/reference/using-api/server-side-apply/#managers
    """
    is_lock = is_patch and inputs["kind"] == "Namespace"
    keys = {f"f:{key}" for key in inputs["data"]} if is_patch and inputs["kind"] == "ConfigMap" else set[str]()
    annotations = {f"f:{key}" for key in inputs["metadata"]["annotations"]} if is_lock else set[str]()
    managers = [
        entry["manager"]
        for entry in metadata["managedFields"]
        if entry["operation"] == "Apply"
        and entry["manager"].startswith("pulumi-kubernetes")
        and ("f:labels" in entry["fieldsV1"].get("f:metadata", {})) != is_patch
        and keys <= entry["fieldsV1"].get("f:data", {}).keys()
        and annotations <= entry["fieldsV1"].get("f:metadata", {}).get("f:annotations", {}).keys()
    ]
    return managers[-1] if managers else "pulumi-kubernetes"
