"""The Deployments of the gateways: into the mesh, out of it, and for peers. See README.md beside this file."""

from typing import Any

import pulumi
from pulumi_kubernetes.core.v1 import PodSpecArgsDict, VolumeArgsDict

from consul_cluster.addons.base import AddOnCluster
from consul_cluster.addons.catalog.names import REGISTRATION, RUN_DIR
from consul_cluster.addons.catalog.sidecar import sleep_before_stop
from consul_cluster.addons.gateways import SCRIPTS
from consul_cluster.addons.gateways.gateway_entries import secret_dir
from consul_cluster.addons.gateways.gateway_health import STARTED_PATH, gateway_bootstrap
from consul_cluster.addons.gateways.gateway_services import create_gateway_services
from consul_cluster.addons.gateways.names import MESH_GATEWAY, gateway_name, gateway_service, gateway_token
from consul_cluster.addons.gateways.settings import GatewayPods
from consul_cluster.addons.mesh.envoy import cluster_mesh_sidecar, envoy_waivers, join_command, most_requests
from consul_cluster.addons.mesh.names import MESH_LABELS, STATUS_PORT
from consul_cluster.addons.monitoring.prometheus_objects import scrape_annotations
from consul_cluster.resources.agents.mounts import CONFIG_MOUNT, token_environment, token_mounts, token_volumes
from consul_cluster.resources.agents.token_secrets import Acl
from consul_cluster.resources.consul.acl_tokens import GENERATION_META
from consul_cluster.resources.consul.agent_config import CONFIG_DIR
from consul_cluster.resources.disruption_budgets import create_workload_budget
from consul_cluster.resources.kubernetes.annotations import PATCH_FORCE
from consul_cluster.resources.kubernetes.deployments import create_deployment
from consul_cluster.resources.kubernetes.metadata import with_extra
from consul_cluster.resources.kubernetes.pod import (
    FILE_MODE,
    FIRST_UNPRIVILEGED_PORT,
    pod_spec,
    prefer_apart,
    variables,
)
from consul_cluster.resources.kubernetes.scripts import shell

# Kubernetes restarts an Envoy that has not started by then. Envoy reads a rejected Secret again only at a restart.
_START_SECONDS = 60

# Kubernetes kills a gateway so long after the end of its drain.
_STOP_SECONDS = 10

# How long Kubernetes and Pulumi wait for a rollout by default.
_ROLLOUT_SECONDS = 600

# No old pod stops before a new one is available. A rollout has at most four such steps.
_ROLLOUT = {"type": "RollingUpdate", "rolling_update": {"max_surge": "25%", "max_unavailable": 0}}
_ROLLOUT_STEPS = 4


# From then on, Envoy closes each HTTP connection after its next answer. It stays ready, and accepts new ones.
_DRAIN = (
    f"curl --silent --max-time 2 --request POST --unix-socket {RUN_DIR}/admin.sock "
    "'envoy/drain_listeners?graceful&skip_exit'"
)

# A connection proves nothing: the kernel also accepts it for an Envoy that hangs.
_ALIVE_PATH = "/metrics?filter=server.live"

# The sidecar's variables that a gateway has too. The others are for annotations, and for a login.
_SHARED = (
    *("CLIENT_URL", "SERVER_HOST", "MESH_PORT", "STATUS_PORT", "GRPC_PORT"),
    *("POD_NAME", "POD_NAMESPACE", "POD_UID", "POD_IP", "NODE_NAME", "NODE", "MESH_LABEL"),
)


def create_gateways(cluster: AddOnCluster, acl: Acl | None, opts: pulumi.ResourceOptions) -> None:
    """Create a Deployment and a PodDisruptionBudget for each gateway, after its Service if it has one."""
    naming, settings = cluster.naming, cluster.settings
    services = create_gateway_services(cluster, opts)
    # A new token replaces the pods. They would keep the old one until it is revoked, and then miss updates for 30 s.
    # In a shared namespace, the admission policy would warn of a key with the project's prefix.
    token = {GENERATION_META: str(settings.agent_keys[0])} if acl else {}
    annotations = scrape_annotations(settings, STATUS_PORT) | token
    for gateway in settings.gateways:
        name, size = gateway_name(naming, gateway), settings.gateway_pods.get(gateway, GatewayPods())
        labels = naming.workload_labels(name)
        pods = with_extra({"labels": labels | MESH_LABELS, "annotations": annotations}, settings.extra_metadata.pods)
        spec: Any = {**_pod(gateway, size, cluster, acl), "affinity": prefer_apart(labels)}
        limit = f"{_ROLLOUT_SECONDS + _ROLLOUT_STEPS * size.min_ready_seconds}s"
        own = pulumi.ResourceOptions(
            # Peers must not learn of an address that no load balancer has.
            depends_on=[services[gateway]] if gateway in services else [],
            # Without the field, Kubernetes would scale a running gateway down to one pod.
            ignore_changes=["spec.replicas"] if size.autoscaled else [],
            custom_timeouts=pulumi.CustomTimeouts(create=limit, update=limit),
        )
        create_deployment(
            name,
            cluster.metadata(name),
            {"metadata": pods, "spec": spec},
            pulumi.ResourceOptions.merge(opts, own),
            selector=labels,
            annotations=envoy_waivers(settings) | ({} if size.autoscaled else PATCH_FORCE),
            replicas=size.replicas,
            strategy=_ROLLOUT,
            min_ready_seconds=size.min_ready_seconds or None,
            progress_deadline_seconds=_ROLLOUT_SECONDS + size.min_ready_seconds,
        )
        create_workload_budget(name, cluster, opts)


def _pod(gateway: str, size: GatewayPods, cluster: AddOnCluster, acl: Acl | None) -> PodSpecArgsDict:
    """Return the sidecars of a pod in the mesh as a pod of their own, with Envoy in the place of the application."""
    settings, sidecar = cluster.settings, cluster_mesh_sidecar(cluster, size.resources)
    containers: Any = sidecar.init_containers
    register, envoy = containers
    (run,) = envoy["volume_mounts"]
    folders = sorted((secret_dir(use), secret) for use, secret in settings.secrets_of(gateway).items())
    secrets = [(f"secret-{index}", *each) for index, each in enumerate(folders)]
    own = {**_definition(gateway, cluster), "CONFIG_DIR": CONFIG_DIR, **token_environment(acl)}
    register |= {
        "command": join_command(gateway_bootstrap(gateway, settings)),
        "env": [*(each for each in register["env"] if each["name"] in _SHARED), *variables(own)],
        "volume_mounts": [run, CONFIG_MOUNT, *token_mounts(acl)],
        "lifecycle": {"pre_stop": {"exec_": {"command": ["sh", "-c", _DRAIN]}}},
    }
    del envoy["restart_policy"], envoy["startup_probe"]["tcp_socket"]
    envoy["startup_probe"] |= {
        "http_get": {"path": STARTED_PATH, "port": STATUS_PORT},
        "failure_threshold": _START_SECONDS,
    }
    envoy |= {
        "lifecycle": sleep_before_stop(size.drain_seconds),
        "liveness_probe": {"http_get": {"path": _ALIVE_PATH, "port": STATUS_PORT}, "timeout_seconds": 5},
        "volume_mounts": [run, *({"name": name, "mount_path": path, "read_only": True} for name, path, _ in secrets)],
    }
    volumes: list[VolumeArgsDict] = [
        *(volume for volume in sidecar.volumes if volume["name"] == run["name"]),
        {"name": CONFIG_MOUNT["name"], "config_map": {"name": cluster.naming.of(REGISTRATION)}},
        *token_volumes(acl, gateway_token(gateway)),
        *(
            VolumeArgsDict(name=name, secret={"secret_name": secret, "default_mode": FILE_MODE})
            for name, _, secret in secrets
        ),
    ]
    pod: Any = pod_spec(settings, gateway_name(cluster.naming, gateway), [envoy], volumes)
    if any(listener.port < 1024 for listener in settings.listeners_of(gateway)):
        pod["security_context"] = {**pod["security_context"], "sysctls": [FIRST_UNPRIVILEGED_PORT]}
    most = most_requests(size.resources or settings.envoy_resources)
    limits = {key: register[key] for key in ("image", "restart_policy", "working_dir", "resources", "security_context")}
    limits |= {"name": "limits", "command": shell(SCRIPTS / "raise_limits.sh", str(most)), "volume_mounts": [run]}
    grace = size.drain_seconds + _STOP_SECONDS
    return pod | {"init_containers": [register, limits], "termination_grace_period_seconds": grace}


def _definition(gateway: str, cluster: AddOnCluster) -> dict[str, str]:
    """Return the variables from which registrations.jq makes the gateway's registration."""
    address = cluster.settings.mesh_gateway_address
    kind = "api" if gateway in cluster.settings.api_gateways else gateway
    definition = {"SERVICE": gateway_service(gateway), "GATEWAY_KIND": f"{kind}-gateway"}
    if gateway == MESH_GATEWAY and address:
        definition["PUBLIC_ADDRESS"] = address
    return definition
