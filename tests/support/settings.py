"""Settings of the stacks that tests and benchmarks create."""

import json
from collections.abc import Mapping
from typing import Any

from tools import toolchain
from tools.devcluster.addons import INGRESS_NAMESPACE, STORAGE_CLASS


def as_config(settings: Mapping[str, Any]) -> dict[str, str]:
    """Return settings as in a stack's configuration, in which every value is text."""
    return {key: value if isinstance(value, str) else json.dumps(value) for key, value in settings.items()}


E2E_NAMESPACE = "e2e"

LATER_PATCH = f"{toolchain.CONSUL_IMAGE.rpartition(':')[2].rpartition('.')[0]}.99"
"""A version of Consul to which the tests' version could be upgraded, and that has no image."""

E2E_DEVELOPMENT: dict[str, Any] = {
    "environment": "development",
    "namespace": E2E_NAMESPACE,
    "image": toolchain.CONSUL_IMAGE,
    # More entries than nodes, because tests add servers.
    "storageNodes": ["node-1", "node-2", "node-3", "node-1", "node-2", "node-3", "node-1"],
    "ingressEnabled": True,
    "ingressHost": "consul.localhost",
    "ingressNamespace": INGRESS_NAMESPACE,
    "clientNamespaces": ["web", "net-web"],
    "serviceTokens": ["web"],
}

# Not in E2E_DEVELOPMENT: old versions of this program and of Kubernetes cannot register pods.
REGISTERING: dict[str, Any] = {"clientNamespaces": ["web", "net-web", "apps"], "registerPods": True}

# What the owner of a cluster adds to its pods and to Consul's configuration.
ADDITIONS: dict[str, Any] = {
    "imagePullSecrets": ["registry"],
    "extraMetadata": {
        "pods": {"labels": {"team": "platform"}, "annotations": {"example.com/contact": "platform"}},
        "services": {"labels": {"team": "platform"}},
        "serviceAccounts": {"annotations": {"example.com/role": "platform"}},
    },
    "extraEnvironment": {"TZ": "Europe/Berlin"},
    "extraVolumes": [{"mountPath": "/etc/own", "configMap": "own"}],
    "sidecars": [
        {
            "name": "statsite",
            "image": toolchain.CONSUL_IMAGE,
            "command": ["sh", "-c", "trap exit TERM; nc -ll -p 8125 -e sh -c 'cat >>/tmp/metrics' & wait"],
            "environment": {"GREETING": "hello"},
        }
    ],
    "logJson": True,
    "recursors": ["10.0.0.10"],
    "metricsSinks": {"statsite": "127.0.0.1:8125"},
    "serverConfig": {"raft_snapshot_threshold": 20000, "telemetry": {"enable_host_metrics": True}},
    "clientConfig": {"node_meta": {"team": "platform"}},
}

E2E_PRODUCTION: dict[str, Any] = {
    "environment": "production",
    "namespace": "production",
    "image": toolchain.CONSUL_IMAGE,
    "storageNodes": ["node-1", "node-2", "node-3"],
    "clientNamespaces": ["web-production"],
    "serviceTokens": ["web"],
}

# On 29 February only: tests run the Jobs of snapshots themselves.
RARE_SNAPSHOTS: dict[str, Any] = {"snapshotSchedule": "0 0 29 2 *", "snapshotTestSchedule": "0 0 29 2 *"}
SNAPSHOTS_ON_CLAIM: dict[str, Any] = RARE_SNAPSHOTS | {"snapshotClaim": "snapshots"}

DEVELOPMENT: dict[str, Any] = {
    "environment": "development",
    "storageNodes": ["node-1", "node-2", "node-3"],
    "ingressEnabled": True,
    "ingressHost": "consul.localhost",
}

PRODUCTION: dict[str, Any] = {"environment": "production", "storageClass": "standard"}


def snapshot_claim(namespace: str) -> dict[str, Any]:
    """Return the claim that SNAPSHOTS_ON_CLAIM needs."""
    return {
        "apiVersion": "v1",
        "kind": "PersistentVolumeClaim",
        "metadata": {"name": SNAPSHOTS_ON_CLAIM["snapshotClaim"], "namespace": namespace},
        "spec": {
            "accessModes": ["ReadWriteOnce"],
            "storageClassName": STORAGE_CLASS,
            "resources": {"requests": {"storage": "1Gi"}},
        },
    }
