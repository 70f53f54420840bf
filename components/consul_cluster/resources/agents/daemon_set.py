"""The DaemonSet that runs a client on every node."""

import pulumi
from pulumi_kubernetes.apps.v1 import DaemonSet, DaemonSetSpecArgsDict
from pulumi_kubernetes.meta.v1 import ObjectMetaArgsDict

from consul_cluster.basics.identity import DAEMON_SET
from consul_cluster.engine.hooks import hooked
from consul_cluster.resources.agents.pod_template import Role, max_unavailable, pod_template
from consul_cluster.resources.agents.secrets_and_config_maps import AgentFiles
from consul_cluster.resources.kubernetes.cluster import Cluster
from consul_cluster.resources.kubernetes.wait_reasons import watch_rollout

# The number of nodes is unknown here. One at a time, about 100 clients restart in this time.
DAEMON_SET_MINUTES = 60


def daemon_set_spec(cluster: Cluster, files: AgentFiles, role: Role) -> DaemonSetSpecArgsDict:
    """Return the spec of a DaemonSet."""
    labels = cluster.naming.labels(role.component)
    return {
        "selector": {"match_labels": labels},
        "min_ready_seconds": role.min_ready_seconds,
        "update_strategy": {"type": "RollingUpdate", "rolling_update": {"max_unavailable": max_unavailable(role)}},
        "template": pod_template(cluster.settings, files, role, labels),
    }


def create_daemon_set(
    cluster: Cluster, metadata: ObjectMetaArgsDict, spec: DaemonSetSpecArgsDict, opts: pulumi.ResourceOptions
) -> DaemonSet:
    """Create the clients' DaemonSet."""
    name = cluster.naming.clients
    limit = f"{DAEMON_SET_MINUTES}m"
    limits = pulumi.ResourceOptions(custom_timeouts=pulumi.CustomTimeouts(create=limit, update=limit))
    opts = hooked(pulumi.ResourceOptions.merge(opts, limits), watch_rollout(DAEMON_SET, name, DAEMON_SET_MINUTES, opts))
    return DaemonSet(name, metadata=metadata, spec=spec, opts=opts)
