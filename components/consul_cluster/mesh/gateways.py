"""The Deployments of the gateways: into the mesh, out of it, and for peers. See README.md beside this file."""

from typing import Any

import pulumi
from pulumi_kubernetes.core.v1 import PodAffinityTermArgsDict, PodSpecArgsDict, VolumeArgsDict
from pulumi_kubernetes.policy.v1 import PodDisruptionBudget

from consul_cluster.agents.mounts import CONFIG_MOUNT, token_environment, token_mounts, token_volumes
from consul_cluster.agents.token_secrets import Acl
from consul_cluster.catalog.pod_layout import MESH_LABELS, RUN_DIR
from consul_cluster.catalog.sidecar import sleep_before_stop
from consul_cluster.cluster import Cluster
from consul_cluster.consul.acl_tokens import GENERATION_META, gateway_token
from consul_cluster.consul.agent_config import CONFIG_DIR, STATUS_PORT
from consul_cluster.consul.gateway_entries import secret_dir
from consul_cluster.kubernetes.deployments import create_deployment
from consul_cluster.kubernetes.lint_waivers import gateway_waivers
from consul_cluster.kubernetes.metadata import with_extra
from consul_cluster.kubernetes.pod import FILE_MODE, FIRST_UNPRIVILEGED_PORT, pod_spec, variables
from consul_cluster.mesh.envoy import cluster_mesh_sidecar, envoy_command
from consul_cluster.mesh.gateway_health import STARTED_PATH, gateway_bootstrap
from consul_cluster.mesh.mesh_objects import scrape_annotations
from consul_cluster.network.services import create_gateway_services
from consul_cluster.settings.gateway_settings import MESH_GATEWAY, TERMINATING_GATEWAY, gateway_service

_REPLICAS = 2

# Kubernetes restarts an Envoy that has not started by then. Envoy reads a rejected Secret again only at a restart.
_START_SECONDS = 60

# How long a stopping gateway goes on. Kubernetes kills it after 30 s.
_DRAIN_SECONDS = 20

# From then on, Envoy closes each HTTP connection after its next answer. It stays ready, and accepts new ones.
_DRAIN = (
    f"curl --silent --max-time 2 --request POST --unix-socket {RUN_DIR}/admin.sock "
    "'envoy/drain_listeners?graceful&skip_exit'"
)

# A connection proves nothing: the kernel also accepts it for an Envoy that hangs.
_ALIVE_PATH = "/metrics?filter=server.live"

# The sidecar's variables that a gateway has too. The others are for annotations, and for a login.
_SHARED = ("CLIENT_URL", "CLIENT_HOST", "POD_NAME", "POD_UID", "POD_IP", "MESH_PORT", "STATUS_PORT", "GRPC_PORT")


def create_gateways(cluster: Cluster, acl: Acl | None, opts: pulumi.ResourceOptions) -> None:
    """Create a Deployment and a PodDisruptionBudget for each gateway, after its Service if it has one."""
    naming, settings = cluster.naming, cluster.settings
    services = create_gateway_services(cluster, opts)
    # A new token replaces the pods. They would keep the old one until it is revoked, and then miss updates for 30 s.
    # In a shared namespace, the admission policy would warn of a key with the project's prefix.
    token = {GENERATION_META: str(settings.agent_keys[0])} if acl else {}
    annotations = scrape_annotations(settings) | token
    for gateway in settings.gateways:
        name = naming.gateway(gateway)
        labels = naming.workload_labels(name)
        pods = with_extra({"labels": labels | MESH_LABELS, "annotations": annotations}, settings.extra_metadata.pods)
        apart: PodAffinityTermArgsDict = {
            "label_selector": {"match_labels": labels},
            "topology_key": "kubernetes.io/hostname",
        }
        spread = {"preferred_during_scheduling_ignored_during_execution": [{"weight": 100, "pod_affinity_term": apart}]}
        spec: Any = {**_pod(gateway, cluster, acl), "affinity": {"pod_anti_affinity": spread}}
        # Peers must not learn of an address that no load balancer has.
        after = pulumi.ResourceOptions(depends_on=[services[gateway]] if gateway in services else [])
        create_deployment(
            name,
            cluster.metadata(name),
            {"metadata": pods, "spec": spec},
            pulumi.ResourceOptions.merge(opts, after),
            selector=labels,
            annotations=gateway_waivers(settings),
            replicas=_REPLICAS,
        )
        budget: Any = {"max_unavailable": 1, "selector": {"match_labels": labels}}
        PodDisruptionBudget(name, metadata=cluster.metadata(name), spec=budget, opts=opts)


def _pod(gateway: str, cluster: Cluster, acl: Acl | None) -> PodSpecArgsDict:
    """Return the sidecars of a pod in the mesh as a pod of their own, with Envoy in the place of the application."""
    settings, sidecar = cluster.settings, cluster_mesh_sidecar(cluster)
    containers: Any = sidecar.init_containers
    register, envoy = containers
    (run,) = envoy["volume_mounts"]
    folders = sorted((secret_dir(use), secret) for use, secret in settings.secrets_of(gateway).items())
    secrets = [(f"secret-{index}", *each) for index, each in enumerate(folders)]
    own = {**_definition(gateway, cluster), "CONFIG_DIR": CONFIG_DIR, **token_environment(acl)}
    register |= {
        "command": envoy_command("gateway", gateway_bootstrap(gateway, settings)),
        "env": [*(each for each in register["env"] if each["name"] in _SHARED), *variables(own)],
        "volume_mounts": [run, CONFIG_MOUNT, *token_mounts(acl)],
    }
    register["lifecycle"]["pre_stop"]["exec_"]["command"][-1] += f"; {_DRAIN}"
    del envoy["restart_policy"], envoy["startup_probe"]["tcp_socket"]
    envoy["startup_probe"] |= {
        "http_get": {"path": STARTED_PATH, "port": STATUS_PORT},
        "failure_threshold": _START_SECONDS,
    }
    if gateway == TERMINATING_GATEWAY:
        # Its callers follow its health in Consul. An update must not wait for services that are not deployed yet.
        envoy["readiness_probe"]["http_get"]["path"] = STARTED_PATH
    envoy |= {
        "lifecycle": sleep_before_stop(_DRAIN_SECONDS),
        "liveness_probe": {"http_get": {"path": _ALIVE_PATH, "port": STATUS_PORT}, "timeout_seconds": 5},
        "volume_mounts": [run, *({"name": name, "mount_path": path, "read_only": True} for name, path, _ in secrets)],
    }
    volumes: list[VolumeArgsDict] = [
        *(volume for volume in sidecar.volumes if volume["name"] == run["name"]),
        {"name": CONFIG_MOUNT["name"], "config_map": {"name": cluster.naming.registration}},
        *token_volumes(acl, gateway_token(gateway)),
        *(
            VolumeArgsDict(name=name, secret={"secret_name": secret, "default_mode": FILE_MODE})
            for name, _, secret in secrets
        ),
    ]
    pod: Any = pod_spec(settings, cluster.naming.gateway(gateway), [envoy], volumes)
    if any(listener.port < 1024 for listener in settings.listeners_of(gateway)):
        pod["security_context"] = {**pod["security_context"], "sysctls": [FIRST_UNPRIVILEGED_PORT]}
    return pod | {"init_containers": [register]}


def _definition(gateway: str, cluster: Cluster) -> dict[str, str]:
    """Return the variables from which definition.jq makes the gateway's service definition."""
    naming, address = cluster.naming, cluster.settings.mesh_gateway_address
    kind = "api" if gateway in cluster.settings.api_gateways else gateway
    definition = {"SERVICE": gateway_service(gateway), "GATEWAY_KIND": f"{kind}-gateway"}
    if gateway == MESH_GATEWAY and address:
        definition |= {"PUBLIC_ADDRESS": address, "GATEWAY_HOST": naming.host(naming.gateway(gateway))}
    return definition
