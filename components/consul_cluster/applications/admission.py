"""The specs of the admission policies that add the sidecar to pods, and check their annotations. Pure.

https://kubernetes.io/docs/reference/access-authn-authz/mutating-admission-policy/
"""

import json
from collections.abc import Iterable, Sequence
from typing import Any, cast

from pydantic.alias_generators import to_camel

from consul_cluster.applications.annotation_rules import CHANGES_PODS, PORT, VARIABLES, Validation
from consul_cluster.applications.sidecar import DRAIN_SECONDS, Sidecar


def _rule(group: str, resources: Sequence[str], *operations: str) -> dict[str, Any]:
    return {"apiGroups": [group], "apiVersions": ["v1"], "resources": [*resources], "operations": [*operations]}


_PODS = _rule("", ["pods"], "CREATE")
_WORKLOADS = [
    _rule("apps", ["deployments", "statefulsets", "daemonsets"], "CREATE", "UPDATE"),
    _rule("batch", ["jobs", "cronjobs"], "CREATE", "UPDATE"),
]

# If a pod has resources as a whole, Kubernetes refuses containers that ask for more.
_SHARE_RESOURCES = (
    "has(object.spec.resources) ? [JSONPatch{op: 'remove', "
    "path: '/spec/initContainers/' + string(size(object.spec.?initContainers.orValue([]))) + '/resources'}] : []"
)


def mutating_spec(namespaces: Sequence[str], sidecar: Sidecar) -> dict[str, Any]:
    """Return the spec of the policy that adds the sidecar. It parses no value, because it runs before the checks."""
    names = [container["name"] for container in sidecar.init_containers]
    conditions = {
        "annotated": f"object.metadata.?annotations[?'{PORT}'].hasValue()",
        "without-sidecar": f"!object.spec.?initContainers.orValue([]).exists(each, each.name in {names})",
    }
    patches = [
        *(_append(field, items) for field, items in pod_additions(sidecar).items()),
        _delay_stop(manifest(sidecar.lifecycle)),
        _SHARE_RESOURCES,
    ]
    return {
        **_matching(namespaces, [_PODS], conditions),
        "reinvocationPolicy": "Never",
        # One mutation, so that a pod gets all or nothing. An ApplyConfiguration may not contain a container's command.
        "mutations": [
            {"patchType": "JSONPatch", "jsonPatch": {"expression": " + ".join(f"({patch})" for patch in patches)}}
        ],
    }


def validating_spec(namespaces: Sequence[str], validations: Iterable[Validation]) -> dict[str, Any]:
    """Return the spec of a policy that checks pods and the pod templates of workloads."""
    return {
        **_matching(namespaces, [_PODS, *_WORKLOADS], {"changes-pods": CHANGES_PODS}),
        "variables": _named(VARIABLES),
        "validations": [*validations],
    }


def pod_additions(sidecar: Sidecar) -> dict[str, list[Any]]:
    """Return the sidecar as fields of a pod's spec, in the form of Kubernetes' API."""
    return {"initContainers": manifest(sidecar.init_containers), "volumes": manifest(sidecar.volumes)}


def manifest(value: Any) -> Any:
    """Return the arguments of Pulumi's Python SDK with the keys of Kubernetes' API."""
    if isinstance(value, dict):
        return {to_camel(key.rstrip("_")): manifest(item) for key, item in cast("dict[str, Any]", value).items()}
    return [manifest(item) for item in cast("list[Any]", value)] if isinstance(value, list) else value


def _matching(namespaces: Sequence[str], rules: Sequence[Any], conditions: dict[str, str]) -> dict[str, Any]:
    selector = {"key": "kubernetes.io/metadata.name", "operator": "In", "values": [*namespaces]}
    return {
        "matchConstraints": {"namespaceSelector": {"matchExpressions": [selector]}, "resourceRules": [*rules]},
        "matchConditions": _named(conditions),
        # A policy that is broken keeps no pod from starting: docs/adr/0038-a-policy-adds-the-sidecar.md.
        "failurePolicy": "Ignore",
    }


def _named(expressions: dict[str, str]) -> list[dict[str, str]]:
    return [{"name": name, "expression": expression} for name, expression in expressions.items()]


def _append(field: str, items: Sequence[Any]) -> str:
    """Return the expression for the patches that append to a list in the pod's spec, which may be missing."""
    created = _add(_literal(f"/spec/{field}"), "[]")
    added = ", ".join(_add(_literal(f"/spec/{field}/-"), _literal(item)) for item in items)
    return f"(has(object.spec.{field}) ? [] : [{created}]) + [{added}]"


def _delay_stop(lifecycle: dict[str, Any]) -> str:
    """Return the expression for the patches that give containers without a preStop hook this one, and time for it."""
    grace, path = "terminationGracePeriodSeconds", "'/spec/containers/' + string(index) + '/lifecycle'"
    whole, hook = _add(path, _literal(lifecycle)), _add(f"{path} + '/preStop'", _literal(lifecycle["preStop"]))
    hooks = f"transformList(index, each, !each.?lifecycle.preStop.hasValue(), has(each.lifecycle) ? {hook} : {whole})"
    longer = _add(f"'/spec/{grace}'", f"object.spec.{grace} + {DRAIN_SECONDS}")
    return f"object.spec.{grace} == 0 ? [] : object.spec.containers.{hooks} + [{longer}]"


def _add(path: str, value: str) -> str:
    return f"JSONPatch{{op: 'add', path: {path}, value: {value}}}"


def _literal(value: Any) -> str:
    """Return a JSON value as an expression. Without `dyn`, all values of a map would need the same type."""
    if isinstance(value, dict):
        pairs = (f"{_literal(key)}: dyn({_literal(item)})" for key, item in cast("dict[str, Any]", value).items())
        return f"{{{', '.join(pairs)}}}"
    if isinstance(value, list):
        return f"[{', '.join(map(_literal, cast('list[Any]', value)))}]"
    return json.dumps(value)
