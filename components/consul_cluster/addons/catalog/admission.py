"""The specs of the admission policies that add the sidecar to pods, and check their annotations. Pure.

https://kubernetes.io/docs/reference/access-authn-authz/mutating-admission-policy/
"""

import json
import re
from collections.abc import Iterable, Iterator, Sequence
from typing import Any

from consul_cluster.addons.catalog.annotation_rules import CHANGES_PODS, POD, joins_mesh, pod_variables
from consul_cluster.addons.catalog.cel import OWN_ANNOTATIONS, Part, constant, variable
from consul_cluster.addons.catalog.containers import DESCRIPTION
from consul_cluster.addons.catalog.json_patches import extend, fitted, in_order, manifest, mutation, path_of
from consul_cluster.addons.catalog.mesh_rules import mesh_variables
from consul_cluster.addons.catalog.service_rules import CHANGES_INSTANCES, service_variables
from consul_cluster.addons.catalog.sidecar import Sidecar
from consul_cluster.addons.syncs.program.annotations import CONTAINERS, PORT


def _rule(group: str, resources: Sequence[str], *operations: str) -> dict[str, Any]:
    return {"apiGroups": [group], "apiVersions": ["v1"], "resources": [*resources], "operations": [*operations]}


_PODS = _rule("", ["pods"], "CREATE")
_WORKLOADS = [
    _rule("apps", ["deployments", "replicasets", "statefulsets", "daemonsets"], "CREATE", "UPDATE"),
    _rule("batch", ["jobs", "cronjobs"], "CREATE", "UPDATE"),
]

JOINS_MESH = joins_mesh(OWN_ANNOTATIONS)
"""The condition that a pod asks to join the mesh."""

SIDECAR_ADDITIONS = ("addSidecars", "addVolumes", "delayStop")
"""The variables of `sidecar_patches` that only a pod without sidecars needs."""


def registering_spec(namespaces: Sequence[str], mesh_namespaces: Sequence[str], sidecar: Sidecar) -> dict[str, Any]:
    """Return the spec of the policy that adds the sidecar after a pod's init containers, unless it joins the mesh."""
    wanted = f"""
        object.metadata.?annotations[?'{PORT}'].hasValue()
        && !({JOINS_MESH}
          && request.namespace in {[*mesh_namespaces]})
        """
    variables = [
        *sidecar_patches(sidecar, at_start=False),
        in_order("updates", ["describe"]),
        in_order("additions", SIDECAR_ADDITIONS),
    ]
    return mutating_spec(namespaces, wanted, variables)


def mutating_spec(namespaces: Sequence[str], wanted: str, variables: Sequence[Part]) -> dict[str, Any]:
    """Return the spec of a policy that applies the patches of the variables `updates` and `additions`.

    It must work with any value, because it runs before the checks.
    """
    patches = variable(
        "patches",
        """
        // A copy of another pod has the sidecars already.
        variables.updates + (variables.hasSidecar ? [] : variables.additions)
        """,
    )
    return {
        **_matching(namespaces, [_PODS], variable("annotated", wanted)),
        "reinvocationPolicy": "Never",
        "variables": [*_used([*pod_variables("object"), *variables], [patches]), patches],
        # One mutation, so that a pod gets all or nothing. An ApplyConfiguration may not contain a container's command.
        "mutations": [mutation("variables.patches")],
    }


def sidecar_patches(sidecar: Sidecar, *, at_start: bool) -> Iterator[Part]:
    """Yield the variables that both mutating policies have. `at_start` is the sidecars' place among init containers."""
    yield from DESCRIPTION
    yield variable("describe", f"[{{'{path_of('annotations', CONTAINERS)}': dyn(variables.description)}}]")
    yield constant("sidecars", manifest(sidecar.init_containers))
    yield variable(
        "hasSidecar",
        """
        object.spec.?initContainers.orValue([])
          .exists(each, variables.sidecars.exists(sidecar, sidecar.name == each.name))
        """,
    )
    yield fitted("fittedSidecars", "sidecars")
    yield extend("addSidecars", "spec.initContainers", "fittedSidecars", at_start=at_start)
    yield constant("volumes", manifest(sidecar.volumes))
    yield extend("addVolumes", "spec.volumes", "volumes")
    yield constant("drainSeconds", manifest(sidecar.lifecycle)["preStop"]["sleep"]["seconds"])
    yield variable(
        "preStop",
        """
        // At most half of the grace period. Extending that immutable field would fail a second `kubectl apply`.
        {'sleep': {'seconds': [variables.drainSeconds, int(object.spec.terminationGracePeriodSeconds) / 2].min()}}
        """,
    )
    yield variable(
        "delayStop",
        """
        object.spec.terminationGracePeriodSeconds < 2 ? []
        : object.spec.containers.transformList(index, each, !each.?lifecycle.preStop.hasValue(), has(each.lifecycle)
          ? {'/spec/containers/' + string(index) + '/lifecycle/preStop': variables.preStop}
          : {'/spec/containers/' + string(index) + '/lifecycle': dyn({'preStop': variables.preStop})})
        """,
    )


def validating_spec(namespaces: Sequence[str], rules: Iterable[Part], cluster_domain: str) -> dict[str, Any]:
    """Return the spec of a policy that checks pods and the pod templates of workloads."""
    return {
        **_matching(namespaces, [_PODS, *_WORKLOADS], variable("changes-pods", CHANGES_PODS)),
        **_checking([*pod_variables(POD), *mesh_variables(cluster_domain), *rules]),
    }


def service_spec(namespaces: Sequence[str], rules: Iterable[Part], *, suffix: bool) -> dict[str, Any]:
    """Return the spec of a policy that checks Services. `suffix` is the setting serviceNamespaceSuffix."""
    services = _rule("", ["services"], "CREATE", "UPDATE")
    return {
        **_matching(namespaces, [services], variable("changes-instances", CHANGES_INSTANCES)),
        **_checking([*service_variables(suffix=suffix), *rules]),
    }


def pod_additions(sidecar: Sidecar) -> dict[str, list[Any]]:
    """Return the sidecar as fields of a pod's spec, in the form of Kubernetes' API."""
    return {"initContainers": manifest(sidecar.init_containers), "volumes": manifest(sidecar.volumes)}


def workload_patch(sidecar: Sidecar) -> str:
    """Return the sidecar as the patch of a workload, in JSON."""
    metadata = {"metadata": {"labels": sidecar.labels}} if sidecar.labels else {}
    return json.dumps({"spec": {"template": {**metadata, "spec": pod_additions(sidecar)}}})


def _matching(namespaces: Sequence[str], rules: Sequence[Any], condition: Part) -> dict[str, Any]:
    selector = {"key": "kubernetes.io/metadata.name", "operator": "In", "values": [*namespaces]}
    return {
        "matchConstraints": {"namespaceSelector": {"matchExpressions": [selector]}, "resourceRules": [*rules]},
        "matchConditions": [condition],
        # A policy that is broken keeps no pod from starting: docs/adr/0038-a-policy-adds-the-sidecar.md.
        "failurePolicy": "Ignore",
    }


def _checking(parts: Sequence[Part]) -> dict[str, Any]:
    """Return the variables and the validations of a policy."""
    validations = [part for part in parts if "name" not in part]
    return {"variables": _used([part for part in parts if "name" in part], validations), "validations": validations}


def _used(variables: Sequence[Part], users: Sequence[Part]) -> list[Part]:
    """Return those of the variables that the `users` need, directly or through others."""
    used: list[Part] = []
    text = " ".join(expression for user in users for expression in user.values())
    for each in reversed(variables):
        if re.search(rf"variables\.{each['name']}\b", text):
            used.insert(0, each)
            text += f" {each['expression']}"
    return used
