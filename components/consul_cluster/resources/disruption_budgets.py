"""PodDisruptionBudgets: how many pods a node drain may evict at a time."""

import pulumi
from pulumi_kubernetes.policy.v1 import PodDisruptionBudget, PodDisruptionBudgetSpecArgsDict

from consul_cluster.basics.identity import CLIENT, DAEMON_SET, SERVER
from consul_cluster.resources.kubernetes.cluster import Cluster

# All pods may be unready together, for example while they wait for a server. Kubernetes would then evict none.
_EVICTS_UNREADY: PodDisruptionBudgetSpecArgsDict = {"unhealthy_pod_eviction_policy": "AlwaysAllow"}


def create_disruption_budgets(cluster: Cluster, opts: pulumi.ResourceOptions) -> None:
    """Create the budgets: one server and one client may be unavailable. A server is ready only after it votes."""
    naming = cluster.naming
    # An unready server may still vote: while it is watched after a restart, or during an election.
    budgets: list[tuple[str, str, PodDisruptionBudgetSpecArgsDict]] = [(naming.name, SERVER, {})]
    if cluster.settings.client_kind != DAEMON_SET:
        # A drain evicts no pod of a DaemonSet.
        budgets.append((naming.clients, CLIENT, _EVICTS_UNREADY))
    for name, component, policy in budgets:
        PodDisruptionBudget(
            name,
            metadata=cluster.metadata(name, component),
            spec={"max_unavailable": 1, "selector": {"match_labels": naming.labels(component)}, **policy},
            opts=opts,
        )


def create_workload_budget(name: str, cluster: Cluster, opts: pulumi.ResourceOptions) -> None:
    """Create the budget with which one pod of a Deployment may be unavailable."""
    PodDisruptionBudget(
        name,
        metadata=cluster.metadata(name),
        spec={
            "max_unavailable": 1,
            "selector": {"match_labels": cluster.naming.workload_labels(name)},
            **_EVICTS_UNREADY,
        },
        opts=opts,
    )
