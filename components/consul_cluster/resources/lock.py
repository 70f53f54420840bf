"""The lock, with which Kubernetes refuses the destroy of another stack: docs/adr/0061-kubernetes-holds-the-lock.md."""

import json
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import pulumi
from pulumi_kubernetes.apiextensions import CustomResource
from pulumi_kubernetes.core.v1 import ConfigMap, NamespacePatch

from consul_cluster.basics.kubectl import Kubectl, KubectlError
from consul_cluster.basics.naming import Naming
from consul_cluster.resources.kubernetes.annotations import PATCH_FORCE
from consul_cluster.resources.kubernetes.cluster import Cluster
from consul_cluster.resources.kubernetes.protection import protected
from consul_cluster.settings import CoreSettings

LOCK_TYPE = "kubernetes:core/v1:NamespacePatch"
"""The type of the resource that closes the lock."""

_API = "admissionregistration.k8s.io/v1"
_POLICY = "ValidatingAdmissionPolicy"
_BINDING = f"{_POLICY}Binding"

_PERMISSIONS = f"permission to manage a {_POLICY} and its binding, and to patch the namespace"

NEW_LOCK = (
    f"The cluster gets a lock, so whoever runs Pulumi later needs {_PERMISSIONS}. If they cannot get it, set "
    "lockEnabled to false"
)
"""The note for a stack that somebody with fewer permissions may update."""

_KINDS = {"": ["configmaps", "namespaces", "persistentvolumeclaims", "secrets"], "apps": ["daemonsets", "statefulsets"]}


def lock_obstacle(naming: Naming, kubectl: Kubectl) -> str:
    """Return why a dry run of the lock fails; an empty string if it succeeds."""
    specs = {_POLICY: policy_spec(naming, "", [naming.lock]), _BINDING: _binding_spec(naming)}
    metadata = {"generateName": f"{naming.lock}-"}
    items = [{"apiVersion": _API, "kind": kind, "metadata": metadata, "spec": spec} for kind, spec in specs.items()]
    manifest = json.dumps({"apiVersion": "v1", "kind": "List", "items": items}).encode()
    try:
        kubectl.run("create", "--dry-run=server", "--validate=false", "--filename=-", stdin=manifest)
        kubectl.run("auth", "can-i", "patch", f"namespaces/{naming.namespace}", "--namespace", naming.namespace)
    except KubectlError as error:
        # Without the user's name: a preview must match one that was approved with other credentials.
        forbidden = "(Forbidden)" in error.errors or error.output.startswith("no")
        return "Kubernetes forbids it" if forbidden else str(error)
    return ""


def unlocked(settings: CoreSettings, reason: str) -> str:
    """Return the message for a cluster that gets no lock. Pure."""
    deleters = (
        "pulumi destroy of another stack in this context" + ", or kubectl delete namespace," * settings.production
    )
    return (
        f"The cluster has no lock, so {deleters} would delete its servers and their claims. The lock needs Kubernetes "
        f"1.30, kubectl, and {_PERMISSIONS}. The reason: {reason}"
    )


def locked_objects(naming: Naming, settings: CoreSettings, claims: Sequence[str]) -> Iterator[str]:
    """Yield the objects that nobody may delete, as RESOURCE/NAME. No update deletes one of them. Pure."""
    yield f"configmaps/{naming.lock}"
    if settings.production:
        yield from (f"namespaces/{naming.namespace}", f"configmaps/{naming.formed}")
        yield from (f"statefulsets/{naming.name}", f"{settings.client_kind.lower()}s/{naming.clients}")
        yield from (f"secrets/{name}" for name in (naming.name, naming.clients, naming.gossip, naming.agent_acl))
        yield from (f"persistentvolumeclaims/{claim}" for claim in claims)


def policy_spec(naming: Naming, environment: str, objects: Sequence[str]) -> dict[str, Any]:
    """Return the spec of the policy that keeps the `objects` while their namespace has the annotation. Pure."""
    rules = [
        {"apiGroups": [group], "apiVersions": ["v1"], "resources": resources, "operations": ["DELETE"]}
        for group, resources in _KINDS.items()
    ]
    # The deletion of a collection has no request.name, and that of a namespace has no namespaceObject.
    is_locked = f"request.resource.resource + '/' + oldObject.metadata.name in {json.dumps(objects)}"
    namespace = "request.resource.resource == 'namespaces' ? oldObject.metadata : dyn(namespaceObject.metadata)"
    is_open = (
        "has(variables.space.deletionTimestamp) || !has(variables.space.annotations) "
        f"|| !('{naming.lock_annotation}' in variables.space.annotations)"
    )
    message = (
        f"The {environment} cluster {naming.name} is locked, so that only its own stack can destroy it. Check kubectl "
        "config current-context. If the context is right, open the lock until its next update: "
        f"kubectl {' '.join(naming.unlock)}"
    )
    return {
        "matchConstraints": {
            "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": naming.namespace}},
            "resourceRules": rules,
        },
        "matchConditions": [{"name": "locked", "expression": is_locked}],
        "variables": [{"name": "space", "expression": namespace}],
        "validations": [{"expression": is_open, "message": message, "reason": "Forbidden"}],
    }


def create_lock_policy(cluster: Cluster, claims: Sequence[str], opts: pulumi.ResourceOptions) -> pulumi.Resource:
    """Create the lock's policy. It must change long before the update deletes an object that it listed before."""
    naming, settings = cluster.naming, cluster.settings
    spec = policy_spec(naming, settings.environment, [*locked_objects(naming, settings, claims)])
    # After the namespace: if that is refused, nothing else may be created.
    name = cluster.namespace.apply(lambda _: _policy_name(naming))
    # With force, because the policy of an earlier cluster outlives the deletion of its namespace.
    metadata = {"name": name, "labels": naming.labels(), "annotations": PATCH_FORCE}
    return CustomResource(naming.lock, _API, _POLICY, metadata=metadata, spec=spec, opts=opts)


def create_lock(cluster: Cluster, *, closes: bool, opts: pulumi.ResourceOptions) -> None:
    """Create the ConfigMap at which this stack's destroy stops if another stack has locked it. Then close the lock.

    `opts` must make it depend on all other resources of the cluster, so that a destroy deletes it first.
    """
    naming = cluster.naming
    first = ConfigMap(naming.lock, metadata=cluster.metadata(naming.lock), opts=opts)
    if not closes:
        return

    def after(*resources: pulumi.Resource) -> pulumi.ResourceOptions:
        return pulumi.ResourceOptions.merge(opts, pulumi.ResourceOptions(depends_on=[*resources]))

    labels, spec = {"labels": naming.labels()}, _binding_spec(naming)
    binding: Any = CustomResource(_policy_name(naming), _API, _BINDING, metadata=labels, spec=spec, opts=after(first))
    # Each new patch has a new value, and so takes the annotation from a patch that the state has lost. Unlike the ID,
    # the name is known in a preview, from which `consul-cluster adopt` takes the patch.
    value: pulumi.Output[str] = binding.metadata.apply(_generated_name)
    NamespacePatch(
        naming.lock,
        metadata={"name": cluster.namespace, "annotations": {**PATCH_FORCE, naming.lock_annotation: value}},
        opts=protected(after(first, binding), when=cluster.update.protects_keys),
    )


def _generated_name(metadata: Mapping[str, str]) -> str:
    # A resource that `--target` leaves out has only its inputs, and so has one under mocks.
    return metadata.get("name", "")


def _policy_name(naming: Naming) -> str:
    return f"{naming.lock}.{naming.namespace}"


def _binding_spec(naming: Naming) -> Mapping[str, Any]:
    return {"policyName": _policy_name(naming), "validationActions": ["Deny"]}
