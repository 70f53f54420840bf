"""The namespace of a cluster, with the annotations that name its owner."""

import hashlib

import pulumi
from pulumi_kubernetes.core.v1 import Namespace

from consul_cluster.basics.identity import PROJECT
from consul_cluster.basics.naming import Naming
from consul_cluster.engine.stack import stack_name
from consul_cluster.resources.kubernetes.protection import protected, retained
from consul_cluster.settings import CoreSettings
from consul_cluster.state.update import Update

# https://kubernetes.io/docs/concepts/security/pod-security-admission/
_POD_SECURITY = {f"pod-security.kubernetes.io/{mode}": "restricted" for mode in ("enforce", "audit", "warn")}

OWNER = f"{PROJECT}/owner"


def create_namespace(naming: Naming, update: Update, opts: pulumi.ResourceOptions) -> Namespace:
    """Create the namespace. `pulumi destroy` keeps it: it may have objects of the user, and the volumes' claims."""
    return Namespace(
        naming.name,
        metadata={
            "name": naming.namespace,
            "labels": naming.labels() | _POD_SECURITY,
            "annotations": owner_annotations(owner_of(naming)),
        },
        opts=protected(retained(opts, when=True), when=update.protects_data),
    )


def ensure_namespace(
    name: str, namespace: str, settings: CoreSettings, opts: pulumi.ResourceOptions
) -> pulumi.Output[str]:
    """Create a namespace for the pods of others, unless `create_namespace` is false. Return its name.

    It may exist already, and it has the objects of others. So the stack neither changes nor deletes it.
    """
    if not settings.create_namespace:
        return pulumi.Output.from_input(namespace)
    return Namespace(name, metadata={"name": namespace}, opts=retained(opts, when=True)).metadata.name


def owner_of(naming: Naming) -> str:
    """Return the name of this cluster as the owner of a namespace."""
    return f"{naming.name} of the stack {stack_name()}"


def owner_annotations(owner: str) -> dict[str, str]:
    """Return the annotations that name the owner of a namespace.

    The first one makes Kubernetes refuse the update of another stack, which would give it another value. A preview
    overwrites such conflicts, so the second one, whose key differs for each owner, shows who else uses the namespace.
    """
    return {OWNER: owner, f"{OWNER}-{hashlib.sha256(owner.encode()).hexdigest()[:8]}": owner}
