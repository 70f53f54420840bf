"""Refusals because of what Kubernetes has, or no longer has, whatever the settings say. Pure."""

from collections.abc import Iterator, Sequence

from consul_cluster.basics.naming import Naming
from consul_cluster.update.rules.changes import Refusal

RECREATES = "CONSUL_CLUSTER_RECREATE"
"""The environment variable with which an update creates a cluster that Kubernetes has lost, with the same keys."""

_LOST_STATE = Refusal(
    "the first `pulumi up` of a stack, if the namespace already has a cluster of the same name",
    "the running agents would get new keys and tokens, and could not talk to each other",
    "Choose another namespace; or, if the stack's state is lost, recover it: "
    "docs/how-to/operations/recover.md, Recover a lost state",
)

_USED_NAMESPACE = Refusal(
    "the first `pulumi up` of a stack, if its namespace exists and something else created it",
    "the stack would deny the connections of all other pods there",
    "Choose another namespace; or, if a destroyed stack has left this one, delete it with kubectl; or set "
    "createNamespace to false to share it: docs/how-to/platform.md; or, if the stack's state is lost, recover it: "
    "docs/how-to/operations/recover.md",
)
_MISSING_NAMESPACE = Refusal(
    "any change, if Kubernetes no longer has the namespace or the objects of a cluster that was healthy",
    "the kubeconfig's current context may show another Kubernetes cluster, and the update would create a second, empty "
    "Consul cluster there",
    "Choose the right context; or, if the namespace or its Kubernetes cluster was deleted, run pulumi refresh, then "
    f"{RECREATES}=true pulumi up",
)
_OTHER_CLUSTER = Refusal(
    "any change, if the namespace has a cluster of the same name with other keys",
    "the kubeconfig's current context may show another Kubernetes cluster, and the update would overwrite the keys of "
    "the Consul cluster there",
    "Choose the right context. If it is right, check that kubectl works, which compares the keys",
)
_FORGOTTEN_ALIAS = Refusal(
    "another parent of the component, without an alias",
    "Pulumi would create the cluster again with new keys, and then delete its objects",
    "Add the old URN to the option aliases of the component, or set the parent back",
)

_REPLACED_PROVIDER = Refusal(
    "another kubeconfig for the same Kubernetes, if the provider has no `clusterIdentifier`",
    "Pulumi would replace the provider, and then delete the cluster's objects",
    "Set kubernetes:clusterIdentifier, or the argument cluster_identifier of your own Provider, to any fixed value. "
    "Then follow docs/how-to/pipelines.md, Change the kubeconfig",
)
_BLOCKED_RESTART = Refusal(
    "a restart of the servers, if a new pod could not start",
    "a server would stop, and stay down",
    "Remove the obstacle that the error names; or set `allowDegraded`",
)

LIVE_REFUSALS = (
    _USED_NAMESPACE,
    _MISSING_NAMESPACE,
    _OTHER_CLUSTER,
    _LOST_STATE,
    _FORGOTTEN_ALIAS,
    _REPLACED_PROVIDER,
    _BLOCKED_RESTART,
)
"""The kinds of these refusals, for docs/reference/refusals.md."""

REPLACED_PROVIDER = (
    "Pulumi takes the provider's new configuration, such as a new kubeconfig, for another Kubernetes cluster: "
    f"{_REPLACED_PROVIDER.reason}. {_REPLACED_PROVIDER.way}"
)

LEFT_OUT = (
    "This update would restart or remove servers, but the last pre-flight check belongs to an earlier update. Run "
    "pulumi up without --target and --exclude"
)

FOREIGN_ROLLOUT = (
    "Somebody else has started a rolling update of the servers, for example with kubectl rollout restart: wait for its "
    "end, or cancel it with kubectl rollout undo. Then run pulumi up again"
)

UNCONFIRMED = (
    "The stack's state would record a change as confirmed, although this update has left out the health check or the "
    "servers. Run pulumi up without --target and --exclude"
)


def used_namespace(namespace: str, user: str) -> str:
    """Return the message for the first update of a stack whose namespace exists.

    `user` is the end of a sentence that says whose it is.
    """
    return f"The namespace {namespace} exists, and {user}: {_USED_NAMESPACE.reason}. {_USED_NAMESPACE.way}"


def missing_namespace(namespace: str) -> str:
    """Return the message for an update that would create the namespace of a cluster that was healthy."""
    return (
        f"Kubernetes has no namespace {namespace}, in which this cluster ran: {_MISSING_NAMESPACE.reason}. "
        f"{_MISSING_NAMESPACE.way}"
    )


def forgotten_alias(naming: Naming, old_urn: str) -> str:
    """Return the message for a cluster that has another URN than in the state, and no alias."""
    return (
        f"The cluster {naming.name} in the namespace {naming.namespace} has another parent than in the stack's state, "
        f"and no alias: {_FORGOTTEN_ALIAS.reason}. {_FORGOTTEN_ALIAS.way}. The old URN: {old_urn}\n"
        "For a second Consul cluster on another Kubernetes, use Pulumi 3.269 or later, which must reach that Kubernetes"
    )


def misleading_alias(name: str) -> str:
    """Return the message for a new cluster whose alias gives it the resources of another one."""
    return (
        f"An alias gives the cluster {name} the resources of a cluster with another name or namespace, or in another "
        "Kubernetes cluster: Pulumi would replace its servers and volumes. Set the name, the namespace and the "
        "provider back. If they are the same, run pulumi up with the old parent first"
    )


def unchecked(urn: str, reason: str) -> str:
    """Return the message for an update of the servers' StatefulSet or ConfigMap that kubectl cannot check first."""
    start, _, name = urn.rpartition("::")
    job = f"{start.rpartition('kubernetes:')[0]}kubernetes:batch/v1:Job::{name}-preflight"
    return (
        "This update would restart or remove servers, so the pre-flight check must run again, but the program cannot "
        f"start it: {reason}. Make kubectl work; or run pulumi up --replace '{job}'"
    )


def blocked(obstacles: Sequence[str]) -> Iterator[str]:
    """Yield a message if there are `obstacles` to a restart of the servers, each with its way out."""
    if obstacles:
        yield "This update would stop servers that could not start again. No server was stopped."
        yield from obstacles
        yield "If you are sure that they can start, set allowDegraded to true for this update"


def another_kubernetes(naming: Naming) -> str:
    """Return the message for a provider whose cluster has none of the objects in the stack's state."""
    return (
        f"This Kubernetes has none of the objects of the cluster {naming.name} in the namespace {naming.namespace}: "
        f"{_MISSING_NAMESPACE.reason}. {_MISSING_NAMESPACE.way}"
    )


def another_cluster(naming: Naming) -> str:
    """Return the message for a provider whose Kubernetes has another stack's cluster in the place of this one."""
    return (
        f"The cluster {naming.name} in the namespace {naming.namespace} of this Kubernetes does not belong to this "
        f"stack: {_OTHER_CLUSTER.reason}. {_OTHER_CLUSTER.way}"
    )


def scaled_by_hand(naming: Naming, replicas: int, declared: int) -> str:
    """Return the message for a StatefulSet of servers that has other `replicas` than the last update `declared`."""
    return (
        f"Somebody has scaled the StatefulSet {naming.name} from {declared} to {replicas} replicas, but only "
        "serverReplicas changes the number of servers. An update without other changes scales it back, and so does "
        f"kubectl -n {naming.namespace} scale statefulset {naming.name} --replicas={declared}"
    )


def deleted(kind: str, namespace: str, name: str) -> str:
    """Return the message for an update of a StatefulSet or DaemonSet that Kubernetes is deleting."""
    return (
        f"The {kind} {name} is being deleted, for example by an interrupted pulumi destroy. Wait for its end: "
        f"kubectl -n {namespace} wait --for=delete {kind.lower()}/{name} --timeout=5m. Then run pulumi up again"
    )


def lost_state(namespace: str, name: str) -> str:
    """Return the message for the first update of a stack whose cluster exists already."""
    return (
        f"The namespace {namespace} already has a cluster {name}, which is not in the state of this stack: "
        f"{_LOST_STATE.reason}. {_LOST_STATE.way}. Do not run pulumi destroy, which could delete that cluster"
    )


def released(volumes: Sequence[str]) -> Iterator[str]:
    """Yield a message if there are `volumes` (names of PersistentVolumes) whose claims were deleted."""
    if volumes:
        names = " ".join(volumes)
        patch = '[{"op": "remove", "path": "/spec/claimRef/uid"}]'
        yield (
            f"Servers cannot start: the claims of their volumes {names} were deleted, for example with the "
            "namespace, and Kubernetes gives such a volume to no new claim. The data is still there. Run "
            f"kubectl patch persistentvolume {names} --type=json -p '{patch}', then pulumi up again"
        )
