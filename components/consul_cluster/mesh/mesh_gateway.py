"""The mesh gateway: Consul sends the calls of a peer's mesh only to gateways, which pass them on to the instances."""

from typing import Any

import pulumi
from pulumi_kubernetes.apps.v1 import Deployment
from pulumi_kubernetes.core.v1 import PodAffinityTermArgsDict, PodSpecArgsDict, VolumeArgsDict
from pulumi_kubernetes.policy.v1 import PodDisruptionBudget

from consul_cluster.agents.mounts import token_environment, token_mounts, token_volumes
from consul_cluster.agents.token_secrets import Acl
from consul_cluster.catalog.sidecar import RUN_DIR, Sidecar
from consul_cluster.cluster import Cluster
from consul_cluster.consul.acl_tokens import GATEWAY_SERVICE
from consul_cluster.consul.agent_config import CONFIG_DIR, STATUS_PORT
from consul_cluster.identity import GATEWAY
from consul_cluster.kubernetes.lint_waivers import gateway_waivers
from consul_cluster.kubernetes.metadata import with_extra
from consul_cluster.kubernetes.pod import pod_spec, variables
from consul_cluster.mesh.envoy import LABELS, cluster_mesh_sidecar, envoy_command
from consul_cluster.mesh.mesh_objects import scrape_annotations

_REPLICAS = 2

# A connection proves nothing: the kernel also accepts it for an Envoy that hangs. /health needs an application.
_ALIVE_PATH = "/metrics?filter=server.live"

# The sidecar's variables that a gateway has too. The others are for annotations, and for a login.
_SHARED = ("CLIENT_URL", "CLIENT_HOST", "POD_NAME", "POD_UID", "POD_IP", "MESH_PORT", "STATUS_PORT", "GRPC_PORT")


def create_mesh_gateway(cluster: Cluster, acl: Acl | None, opts: pulumi.ResourceOptions) -> None:
    """Create the gateway's Deployment and its PodDisruptionBudget, if a cluster with a mesh exports services."""
    naming, settings = cluster.naming, cluster.settings
    if not settings.has_mesh_gateway:
        return
    name = naming.gateway
    labels = naming.workload_labels(name)
    pods = with_extra(
        {"labels": labels | LABELS, "annotations": scrape_annotations(settings)}, settings.extra_metadata.pods
    )
    apart: PodAffinityTermArgsDict = {
        "label_selector": {"match_labels": labels},
        "topology_key": "kubernetes.io/hostname",
    }
    spread = {"preferred_during_scheduling_ignored_during_execution": [{"weight": 100, "pod_affinity_term": apart}]}
    spec: Any = {**_pod(cluster, acl), "affinity": {"pod_anti_affinity": spread}}
    Deployment(
        name,
        metadata={**cluster.metadata(name), "annotations": gateway_waivers(settings)},
        spec={
            "replicas": _REPLICAS,
            "selector": {"match_labels": labels},
            "template": {"metadata": pods, "spec": spec},
        },
        opts=opts,
    )
    budget: Any = {"max_unavailable": 1, "selector": {"match_labels": labels}}
    PodDisruptionBudget(name, metadata=cluster.metadata(name), spec=budget, opts=opts)


def _pod(cluster: Cluster, acl: Acl | None) -> PodSpecArgsDict:
    """Return the sidecars of a pod in the mesh as a pod of their own, with Envoy in the place of the application."""
    sidecar: Sidecar = cluster_mesh_sidecar(cluster)
    containers: Any = sidecar.init_containers
    register, envoy = containers
    (run,) = (mount for mount in register["volume_mounts"] if mount["mount_path"] == RUN_DIR)
    own = {"SERVICE": GATEWAY_SERVICE, "CONFIG_DIR": CONFIG_DIR, "ALIVE_PATH": _ALIVE_PATH, **token_environment(acl)}
    register |= {
        "command": envoy_command("gateway"),
        "env": [*(each for each in register["env"] if each["name"] in _SHARED), *variables(own)],
        "volume_mounts": [run, {"name": "config", "mount_path": CONFIG_DIR, "read_only": True}, *token_mounts(acl)],
    }
    del envoy["restart_policy"]
    alive = {"path": _ALIVE_PATH, "port": STATUS_PORT}
    envoy |= {
        "lifecycle": sidecar.lifecycle,
        "liveness_probe": {"http_get": alive, "timeout_seconds": 5},
        "readiness_probe": envoy["readiness_probe"] | {"http_get": alive},
    }
    volumes: list[VolumeArgsDict] = [
        *(volume for volume in sidecar.volumes if volume["name"] == run["name"]),
        {"name": "config", "config_map": {"name": cluster.naming.registration}},
        *token_volumes(acl, GATEWAY),
    ]
    return {**pod_spec(cluster.settings, cluster.naming.gateway, [envoy], volumes), "init_containers": [register]}
