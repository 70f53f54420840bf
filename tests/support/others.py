"""Admission policies that a platform's owner adds to one namespace, and what `status` says."""

import json
from collections.abc import Generator, Mapping, Sequence
from contextlib import contextmanager
from typing import Any

from tests.support.consul import Consul, wait_for
from tests.support.operations import consul_cluster
from tests.support.stack import Stack


def problems(stack: Stack) -> str:
    """Return the problems that `consul-cluster status` finds, a line each."""
    return "\n".join(json.loads(consul_cluster(stack, "status", stack.name, "--json", check=None))["problems"])


def wait_without_problems(stack: Stack) -> None:
    """Autopilot may need some seconds to take a restarted server for healthy."""

    def none() -> bool:
        found = problems(stack)
        assert not found, found
        return True

    wait_for("a status without problems", none)


@contextmanager
def policy(consul: Consul, kind: str, resources: Sequence[str], condition: str, **spec: Any) -> Generator[None]:
    """Let a Mutating or Validating admission policy judge the objects of the namespace that meet a condition."""
    own = {"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": consul.namespace}}}
    rule = {"apiGroups": ["*"], "apiVersions": ["*"], "resources": resources, "scope": "Namespaced"}
    # A pod's containers cannot change, and the kubelet and the controllers update pods.
    rule["operations"] = ["CREATE"] if resources == ["pods"] else ["CREATE", "UPDATE"]
    spec |= {"matchConstraints": own | {"resourceRules": [rule]}}
    spec |= {"matchConditions": [{"name": "wanted", "expression": condition}]}
    binding = {"policyName": consul.namespace} | ({"validationActions": ["Deny"]} if kind == "Validating" else {})
    head = {"apiVersion": "admissionregistration.k8s.io/v1", "metadata": {"name": consul.namespace}}
    items = [
        head | {"kind": f"{kind}AdmissionPolicy", "spec": spec},
        head | {"kind": f"{kind}AdmissionPolicyBinding", "spec": binding},
    ]
    manifest = json.dumps({"apiVersion": "v1", "kind": "List", "items": items})
    consul.kubectl("create", "--filename=-", stdin=manifest)
    try:
        yield
    finally:
        consul.kubectl("delete", "--filename=-", stdin=manifest)


def mutating(consul: Consul, resources: Sequence[str], condition: str, patches: str):
    """Let admission apply a CEL expression's JSON patches."""
    mutation = {"patchType": "JSONPatch", "jsonPatch": {"expression": patches}}
    return policy(consul, "Mutating", resources, condition, reinvocationPolicy="Never", mutations=[mutation])


def patch(consul: Consul, subject: str, changes: Mapping[str, Any], *options: str) -> None:
    """Change an object by hand."""
    consul.kubectl("patch", subject, "--type=merge", f"--patch={json.dumps(changes)}", *options)
