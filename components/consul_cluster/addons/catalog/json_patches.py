"""The JSON patches of a pod, as variables of a policy. Pure.

Kubernetes has the type JSONPatch only in mutations. So in a variable, a patch is a map with one entry, from a path to
the value that is added there. Such a variable holds a list of patches.
"""

from collections.abc import Sequence
from typing import Any, cast

from pydantic.alias_generators import to_camel

from consul_cluster.addons.catalog.cel import Part, variable


def manifest(value: Any) -> Any:
    """Return the arguments of Pulumi's Python SDK with the keys of Kubernetes' API."""
    if isinstance(value, dict):
        return {to_camel(key.rstrip("_")): manifest(item) for key, item in cast("dict[str, Any]", value).items()}
    return [manifest(item) for item in cast("list[Any]", value)] if isinstance(value, list) else value


def mutation(patches: str) -> dict[str, Any]:
    """Return the mutation that applies a list of patches in their order."""
    expression = f"{patches}.map(patch,\n  patch.map(path, JSONPatch{{op: 'add', path: path, value: patch[path]}})[0])"
    return {"patchType": "JSONPatch", "jsonPatch": {"expression": expression}}


def in_order(name: str, names: Sequence[str]) -> Part:
    """Return the variable with the patches of other variables."""
    return variable(name, "\n+ ".join(f"variables.{each}" for each in names))


def extend(name: str, field: str, values: str, *, at_start: bool = False) -> Part:
    """Return the variable with the patches that add the variable `values` to an optional list of the pod."""
    path = "/" + field.replace("[", ".").replace("]", "").replace(".", "/")
    appended = f"map(each, {{'{path}/-': each}})"
    inserted = f"transformList(index, each, {{'{path}/' + string(index): each}})"
    return variable(
        name,
        f"""
        size(variables.{values}) == 0 || has(object.{field})
          ? variables.{values}.{inserted if at_start else appended}
          : [{{'{path}': dyn(variables.{values})}}]
        """,
    )


def fitted(name: str, containers: str) -> Part:
    """Return the variable with the containers of another variable, in the form that fits the pod."""
    return variable(
        name,
        f"""
        // If a pod has resources as a whole, Kubernetes refuses containers that ask for more.
        variables.{containers}.map(each,
          each.transformMap(key, value, key != 'resources' || !has(object.spec.resources), value))
        """,
    )


def path_of(field: str, key: str) -> str:
    """Return the path of a label or an annotation."""
    return f"/metadata/{field}/{key.replace('/', '~1')}"
