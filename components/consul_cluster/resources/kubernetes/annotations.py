"""Annotations that Pulumi's Kubernetes provider reads, and the hash in that of a workload's revision."""

import hashlib
from collections.abc import Mapping

import pulumi

# Do not wait until the object is ready.
SKIP_AWAIT = {"pulumi.com/skipAwait": "true"}

# Wait until the custom resource has the condition Ready.
WAIT_UNTIL_READY = {"pulumi.com/waitFor": "condition=Ready"}

# Wait until a Deployment has rolled out. By default, the provider may judge an update by the old status. The reason
# alone is not enough: it stays for a moment if the update also scales, or returns to an earlier pod template.
# The provider's parser allows no space before the second &&.
WAIT_FOR_ROLLOUT = {
    "pulumi.com/waitFor": 'jsonpath={.status.conditions[?(@.type=="Progressing"'
    "&&$.status.updatedReplicas==$.status.replicas&&$.status.availableReplicas==$.spec.replicas)].reason}"
    "=NewReplicaSetAvailable"
}


def has_address(address: str) -> dict[str, str]:
    """Return the annotation that makes `pulumi up` wait until a Service has this external address."""
    return {"pulumi.com/waitFor": f"jsonpath={{.status.loadBalancer.ingress[0].ip}}={address}"}


# Overwrite fields that others have changed, such as the replicas after `kubectl scale`. Without it, the update fails
# with a field conflict.
PATCH_FORCE = {"pulumi.com/patchForce": "true"}


def revision(*specs: Mapping[str, object]) -> pulumi.Output[str]:
    """Return a hash (16 hex digits) of the specs."""
    return pulumi.Output.json_dumps(list(specs), sort_keys=True).apply(
        lambda text: hashlib.sha256(text.encode()).hexdigest()[:16]
    )
