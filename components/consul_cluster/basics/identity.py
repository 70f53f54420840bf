"""Identifiers of a cluster and its parts: type token, label keys, roles. Pure; policies and the plugin use them."""

from collections.abc import Mapping

PROJECT = "consul-cluster"
"""The Pulumi project: prefix of the settings' keys, and the plugin's package name."""

COMPONENT_TYPE = f"{PROJECT}:index:ConsulCluster"
"""The component's type token. It is part of every URN, so it never changes."""

# https://kubernetes.io/docs/concepts/overview/working-with-objects/common-labels/
NAME_LABEL = "app.kubernetes.io/name"
INSTANCE_LABEL = "app.kubernetes.io/instance"
COMPONENT_LABEL = "app.kubernetes.io/component"

AGENT = "consul"
"""The value of NAME_LABEL for agents, and the name of their container. Jobs use other values."""


HOSTNAME_LABEL = "kubernetes.io/hostname"
ZONE_LABEL = "topology.kubernetes.io/zone"
"""The labels that Kubernetes gives to a node."""

LOCAL_DISK_LABELS = {f"{PROJECT}/local-disk": "true"}
"""The labels of a node that has the directory `storagePath` for the servers' data."""

LOCAL_IMAGE_LABEL = f"image.{PROJECT}/"
"""On the local Kubernetes, the prefix of a node's label with the name and the tag of an image that the node has."""


SERVER = "server"
CLIENT = "client"
"""Values of COMPONENT_LABEL: the two roles of an agent."""

DAEMON_SET = "DaemonSet"
"""The value of the setting `clientKind` with which a client runs on every node."""

HEALTH = "health"
"""The role of the health check, which has an ACL token like an agent."""

LOGOUT = "logout"
"""The role of the CronJob that deletes the tokens of dead pods, which has an ACL token like an agent."""

DNS_NAMESPACE = "kube-system"
"""The namespace of Kubernetes' DNS."""

ACCOUNT_DIR = "/var/run/secrets/kubernetes.io/serviceaccount"
"""Where Kubernetes mounts the token of a pod's ServiceAccount, and its own CA certificate."""


def selector(labels: Mapping[str, str]) -> str:
    """Return kubectl's option that selects the objects with these labels."""
    return "--selector=" + ",".join(f"{key}={value}" for key, value in labels.items())


REVISION_ANNOTATION = f"{PROJECT}/revision"
"""The annotation of each StatefulSet, DaemonSet and Deployment with the hash of its declared spec."""

REAPPLIED_ANNOTATION = f"{PROJECT}/reapplied"
"""The annotation of a workload whose declaration an update had to apply again: update/interrupted.py."""

RESTARTS = "This update restarts"
"""The beginning of the line in which a preview names the pods that restart."""

REPLICAS_ANNOTATION = f"{PROJECT}/replicas"
"""The annotation of the servers' StatefulSet with its declared replicas, which `kubectl scale` does not change."""

MARK = {"managed-by": PROJECT}
"""The Meta of what the stack writes to Consul. The ACL Job changes and deletes only what has it."""

MARK_TEXT = "=".join(*MARK.items())
