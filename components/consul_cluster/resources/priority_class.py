"""The PriorityClass of a cluster's pods."""

from dataclasses import replace

import pulumi

from consul_cluster.basics.identity import AGENT
from consul_cluster.engine.order import known_after
from consul_cluster.resources.kubernetes.cluster import Cluster


def create_priority_class(cluster: Cluster, opts: pulumi.ResourceOptions) -> Cluster:
    """Create a PriorityClass if the settings have a priority, and return the cluster with pods of this class."""
    priority = cluster.settings.priority
    if not priority:
        return cluster
    # Few clusters need this module, and its import takes time.
    from pulumi_kubernetes.scheduling.v1 import PriorityClass

    # A PriorityClass belongs to no namespace, and its value cannot change. Kubernetes reserves the prefix `system-`.
    name = f"{AGENT}-{cluster.naming.namespace}-{cluster.naming.name}-{priority}"
    created = PriorityClass(
        cluster.naming.name,
        # After the namespace: if that is refused, nothing else may be created.
        metadata={"name": cluster.namespace.apply(lambda _: name), "labels": cluster.naming.labels()},
        value=priority,
        description="The pods of a Consul cluster",
        opts=opts,
    )
    return replace(
        cluster,
        settings=cluster.settings.model_copy(update={"priority_class": name}),
        # Kubernetes refuses pods whose class does not exist.
        namespace=known_after([created], cluster.namespace),
    )
