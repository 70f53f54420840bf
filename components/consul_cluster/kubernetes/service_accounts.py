"""ServiceAccounts without permissions: one for each role and Job."""

from collections.abc import Sequence

import pulumi
from pulumi_kubernetes.core.v1 import ServiceAccount

from consul_cluster.cluster import Cluster
from consul_cluster.kubernetes.metadata import with_extra


def create_service_accounts(cluster: Cluster, opts: pulumi.ResourceOptions) -> Sequence[ServiceAccount]:
    """Create the ServiceAccounts of servers, clients and Jobs. None has an RBAC binding, and no token is mounted."""
    naming = cluster.naming
    return [
        ServiceAccount(
            name,
            metadata=with_extra(cluster.metadata(name), cluster.settings.extra_metadata.service_accounts),
            automount_service_account_token=False,
            opts=opts,
        )
        for name in (naming.name, naming.clients, *naming.workloads(cluster.settings))
    ]
