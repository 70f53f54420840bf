"""ServiceAccounts: one for each role and Job, by default without permissions."""

from collections.abc import Sequence
from typing import Any

import pulumi
from pulumi_kubernetes.core.v1 import ServiceAccount

from consul_cluster.basics.identity import AGENT
from consul_cluster.resources.kubernetes.cluster import Cluster
from consul_cluster.resources.kubernetes.metadata import with_extra


def create_service_accounts(
    cluster: Cluster, workloads: Sequence[str], opts: pulumi.ResourceOptions
) -> Sequence[ServiceAccount]:
    """Create the ServiceAccounts of servers, clients and `workloads`. A pod gets no token unless it asks."""
    naming, settings = cluster.naming, cluster.settings
    return [
        ServiceAccount(
            name,
            metadata=with_extra(cluster.metadata(name), settings.extra_metadata.service_accounts),
            automount_service_account_token=False,
            opts=opts,
        )
        for name in (naming.name, naming.clients, *workloads)
    ]


def grant_in_all_namespaces(
    cluster: Cluster, account: str, purpose: str, rules: Sequence[Any], opts: pulumi.ResourceOptions
) -> None:
    """Create a ClusterRole with these rules, and bind it to a ServiceAccount in the cluster's namespace."""
    # Few clusters need this module, and its import takes time.
    from pulumi_kubernetes.rbac.v1 import ClusterRole, ClusterRoleBinding

    naming = cluster.naming
    # These two belong to no namespace. No namespace has a colon in its name, so their names are unique.
    name = cluster.namespace.apply(lambda namespace: f"{AGENT}-{purpose}:{namespace}:{naming.name}")
    role = ClusterRole(account, metadata={"name": name, "labels": naming.labels()}, rules=rules, opts=opts)
    ClusterRoleBinding(
        account,
        metadata={"name": name, "labels": naming.labels()},
        role_ref={"api_group": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": role.metadata.name},
        subjects=[{"kind": "ServiceAccount", "name": account, "namespace": cluster.namespace}],
        opts=opts,
    )


def grant_in_namespaces(
    cluster: Cluster, account: str, namespaces: Sequence[str], rules: Sequence[Any], opts: pulumi.ResourceOptions
) -> None:
    """Create a Role with these rules in each namespace, and bind it to a ServiceAccount in the cluster's namespace."""
    from pulumi_kubernetes.rbac.v1 import Role, RoleBinding

    name = cluster.namespace.apply(lambda own: f"{account}.{own}")
    for namespace in namespaces:
        metadata: Any = {"namespace": namespace, "name": name, "labels": cluster.naming.labels()}
        role = Role(f"{account}-{namespace}", metadata=metadata, rules=rules, opts=opts)
        RoleBinding(
            f"{account}-{namespace}",
            metadata=metadata,
            role_ref={"api_group": "rbac.authorization.k8s.io", "kind": "Role", "name": role.metadata.name},
            subjects=[{"kind": "ServiceAccount", "name": account, "namespace": cluster.namespace}],
            opts=opts,
        )
