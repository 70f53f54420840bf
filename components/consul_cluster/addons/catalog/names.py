"""Names and paths that the pods and `consul-cluster` share. Pure, so that the command starts quickly."""

import hashlib

from consul_cluster.basics.identity import AGENT
from consul_cluster.basics.naming import Naming

REGISTRATION = "registration"
"""The role of the ConfigMap that the sidecars of applications read, and of the Role that allows it."""

SYNC = "sync"
"""The role of the pods that register Services and external services. Their node in Consul has their name."""

SYNC_GUARD = "consul-cluster/sync"
"""The entry of the key-value store by which the pods of the sync notice each other's writes."""

RUN_DIR = "/consul/run"
"""The folder that the sidecar shares with Envoy."""

PROBLEMS_FILE = "/tmp/problems"  # noqa: S108 - a volume of the pod's own
"""The sync's file with a line `NAMESPACE/SERVICE: PROBLEM` for each Service that cannot be registered."""


def container_name(naming: Naming) -> str:
    """Return the sidecar's name. It differs between clusters, because a pod may register with several."""
    return _unique("consul-register", naming)


def pods_service(naming: Naming) -> str:
    """Return the name of the Service that selects the mesh's pods in a namespace. It differs between clusters."""
    return _unique("consul-mesh-pods", naming)


def _unique(name: str, naming: Naming) -> str:
    if naming == Naming(AGENT, AGENT):
        return name
    return f"{name}-{hashlib.sha256(naming.host(naming.name).encode()).hexdigest()[:6]}"
