"""The resources of a new state for objects that exist."""

from typing import Any

from consul_cluster.cli.adoption.existing_objects import existing

OWN = "pulumi-kubernetes-1"


def resource(type_: str, name: str, *dependencies: str, generated: bool = False, **inputs: Any) -> dict[str, Any]:
    """Return a resource that an update would create."""
    metadata = {"name": name, "namespace": "shop"}
    annotations = {"annotations": {"pulumi.com/autonamed": "true"}} if generated else {}
    kind = type_.removesuffix("Patch")
    return {
        "urn": f"{type_}::{name}",
        "type": f"kubernetes:core/v1:{type_}",
        "inputs": {"apiVersion": "v1", "kind": kind, "metadata": metadata | annotations, **inputs},
        "dependencies": [*dependencies],
        "propertyDependencies": {"metadata": [*dependencies]},
    }


def found(kind: str, name: str, created: int = 1, **fields: Any) -> dict[str, Any]:
    """Return an object: the manager OWN has applied its labels, and another one its data."""
    applied: dict[str, Any] = {
        OWN: {"f:metadata": {"f:labels": {}}},
        "pulumi-kubernetes-2": {"f:data": {}},
        "kubectl": {},
    }
    managed = [{"manager": manager, "operation": "Apply", "fieldsV1": owned} for manager, owned in applied.items()]
    metadata = {"name": name, "namespace": "shop", "creationTimestamp": f"2026-12-0{created}", "managedFields": managed}
    return {"kind": kind, "metadata": metadata, **fields}


def test_resources_without_an_object_are_left_out_with_the_dependencies_on_them() -> None:
    declared = [
        resource("Secret", "there"),
        resource("Secret", "gone"),
        resource("SecretPatch", "there", "Secret::there", "Secret::gone", "before"),
    ]
    secret, patch = existing(declared, [found("Secret", "there"), found("ConfigMap", "gone")], ["before"])
    assert (secret["id"], secret["outputs"]["__fieldManager"]) == ("shop/there", OWN)
    assert patch["outputs"]["__fieldManager"] == "pulumi-kubernetes-2"
    assert patch["dependencies"] == patch["propertyDependencies"]["metadata"] == ["Secret::there", "before"]


def test_a_patch_of_a_shared_config_map_gets_the_manager_of_its_key() -> None:
    patch, shared = resource("ConfigMapPatch", "shared"), found("ConfigMap", "shared")
    patch["inputs"]["data"] = {"own.server": ""}
    shared["metadata"]["managedFields"] = [
        {"manager": f"pulumi-kubernetes-{name}", "operation": "Apply", "fieldsV1": {"f:data": {f"f:{name}.server": {}}}}
        for name in ("own", "other")
    ]
    (adopted,) = existing([patch], [shared], [])
    assert adopted["outputs"]["__fieldManager"] == "pulumi-kubernetes-own"


def test_the_lock_in_a_shared_namespace_gets_the_manager_of_its_annotation() -> None:
    patch, shared = resource("NamespacePatch", "shared"), found("Namespace", "shared")
    patch["inputs"]["metadata"]["annotations"] = {"own": ""}
    fields = {name: {"f:metadata": {"f:annotations": {f"f:{name}": {}}}} for name in ("own", "other")}
    shared["metadata"]["managedFields"] = [
        {"manager": f"pulumi-kubernetes-{name}", "operation": "Apply", "fieldsV1": owned}
        for name, owned in fields.items()
    ]
    (adopted,) = existing([patch], [shared], [])
    assert adopted["outputs"]["__fieldManager"] == "pulumi-kubernetes-own"


def test_a_generated_name_is_that_of_the_object_with_the_same_data_or_of_the_newest() -> None:
    objects = [
        found("ConfigMap", "consul-0000000a", 1, data={"a": "1"}),
        found("ConfigMap", "consul-0000000b", 3, data={"a": "2"}),
        found("ConfigMap", "consul-0000000c", 2, data={"a": "3"}),
        found("ConfigMap", "consul-acl-0000000d", 4, data={"a": "1"}),
        found("ConfigMap", "consul-0000000e", 4),
    ]
    objects[-1]["metadata"]["ownerReferences"] = [{}]
    for data, name in (({"a": "1"}, "consul-0000000a"), ({"a": "9"}, "consul-0000000b")):
        (config,) = existing([resource("ConfigMap", "consul-ffffffff", generated=True, data=data)], objects, [])
        assert config["id"] == f"shop/{name}"
        assert config["inputs"]["metadata"]["name"] == name
