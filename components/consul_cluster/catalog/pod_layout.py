"""Names, labels and paths that the pods and `consul-cluster` share. Pure, so that the command starts quickly."""

import hashlib

from consul_cluster.catalog.annotation_rules import MESH
from consul_cluster.identity import AGENT
from consul_cluster.naming import Naming

MESH_LABELS = {MESH: "true"}
"""The labels by which the NetworkPolicy and Prometheus find the pods of the mesh."""

RUN_DIR = "/consul/run"
"""The folder that the sidecar shares with Envoy."""

SYNC_DIR = "/tmp"  # noqa: S108 - a volume of the pod's own
"""The sync's working folder."""

PROBLEMS_FILE = f"{SYNC_DIR}/problems"
"""The sync's file with a line `NAMESPACE/SERVICE: PROBLEM` for each Service that cannot be registered."""


def container_name(naming: Naming) -> str:
    """Return the sidecar's name. It differs between clusters, because a pod may register with several."""
    if naming == Naming(AGENT, AGENT):
        return "consul-register"
    return f"consul-register-{hashlib.sha256(naming.host(naming.name).encode()).hexdigest()[:6]}"
