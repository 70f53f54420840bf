"""The pod template of Consul agents: container, files, probes, spreading over nodes."""

from collections.abc import Mapping
from dataclasses import dataclass, field

from pulumi_kubernetes.core.v1 import (
    ContainerArgsDict,
    ContainerPortArgsDict,
    HostAliasArgsDict,
    HTTPGetActionArgsDict,
    LifecycleArgsDict,
    PersistentVolumeClaimArgsDict,
    PodSpecArgsDict,
    PodTemplateSpecArgsDict,
    ProbeArgsDict,
    SecretProjectionArgsDict,
    VolumeArgsDict,
    VolumeMountArgsDict,
    VolumeProjectionArgsDict,
    WeightedPodAffinityTermArgsDict,
)
from pulumi_kubernetes.meta.v1 import ObjectMetaArgsDict

from consul_cluster.basics.identity import AGENT, SERVER, ZONE_LABEL
from consul_cluster.basics.quorum import FAILURE_DOMAINS
from consul_cluster.resources.agents.additions import (
    TEMPORARY_MOUNT,
    extra_mounts,
    extra_volumes,
    sidecar_volumes,
    sidecars,
)
from consul_cluster.resources.agents.memory import go_environment
from consul_cluster.resources.agents.mounts import (
    CONFIG_MOUNT,
    GOSSIP_MOUNT,
    TLS_MOUNT,
    gossip_volume,
    token_environment,
    token_mounts,
    token_volumes,
)
from consul_cluster.resources.agents.secrets_and_config_maps import AgentFiles
from consul_cluster.resources.agents.token_secrets import Acl
from consul_cluster.resources.consul import agent_config
from consul_cluster.resources.kubernetes.metadata import with_extra
from consul_cluster.resources.kubernetes.pod import (
    CONTAINER_SECURITY,
    FILE_MODE,
    field_variables,
    node_spread,
    pod_spec,
    requirements,
    variables,
)
from consul_cluster.resources.network.services import pod_port
from consul_cluster.settings import CoreSettings, Resources

# How long a server that should stop waits at most, if the others are no majority without it (stop.sh). Kubernetes then
# gives it time to hand over leadership and to stop.
STOP_SECONDS = 120
_GRACE_SECONDS = STOP_SECONDS + 30

# For the StatefulSet's clients. A busy one can need minutes to stop, and keeps its sidecars meanwhile: ShutdownAgent in
# Consul's agent/agent.go waits for all changes in its queue. To leave, a client needs at most 15 s.
_GRACE_SECONDS_WITHOUT_HOOK = 15

# How many pods a rolling update replaces at a time, by default.
ONE_AT_A_TIME = "1"

_HTTPS: HTTPGetActionArgsDict = {"port": "https", "scheme": "HTTPS"}

# A client answers this request by itself, so an outage of the servers restarts no client. It forwards all requests of
# the API that need no token to a server.
CLIENT_ANSWERS: ProbeArgsDict = {"http_get": {**_HTTPS, "path": "/"}, "timeout_seconds": 5}

# The catalog answers only if a leader is known. Without a token it returns an empty list, which is enough here.
HAS_LEADER: ProbeArgsDict = {
    "http_get": {**_HTTPS, "path": "/v1/health/service/consul"},
    "period_seconds": 1,
    "timeout_seconds": 2,
}

# A client repeats an answer from its cache. So it stays ready, and gets DNS queries, without servers.
# The time-out is long, because a busy client answers slowly, and a rolling update deletes all unready pods at once.
HAD_SERVER: ProbeArgsDict = {
    "http_get": {**_HTTPS, "path": "/v1/health/service/consul?stale&cached"},
    "period_seconds": 1,
    "timeout_seconds": 5,
}

_PORTS: dict[str, ContainerPortArgsDict] = {
    "https": {"container_port": agent_config.HTTPS_PORT},
    "grpc-tls": {"container_port": agent_config.GRPC_TLS_PORT},
    "serf-lan": {"container_port": agent_config.SERF_LAN_PORT},
    "serf-lan-udp": {"container_port": agent_config.SERF_LAN_PORT, "protocol": "UDP"},
    "dns": {"container_port": agent_config.DNS_PORT, "protocol": "UDP"},
    "dns-tcp": {"container_port": agent_config.DNS_PORT},
}


_ADDRESS_MOUNT: VolumeMountArgsDict = {"name": "addresses", "mount_path": agent_config.ADDRESS_DIR, "read_only": True}
_HOOKS_MOUNT: VolumeMountArgsDict = {"name": "hooks", "mount_path": agent_config.HOOKS_DIR, "read_only": True}


@dataclass(frozen=True)
class Role:
    """What differs between the pods of servers and of clients.

    `component` is SERVER or CLIENT. `service` is the name of the StatefulSet, of its Service and of its ServiceAccount.
    `addresses` is the ConfigMap with each agent's address; without it, an agent advertises that of its pod.
    `hooks` is the ConfigMap with the programs of add-ons, which need not exist.
    `fields` are variables whose values are fields of the pod. `every_node` is whether a DaemonSet runs the pods.
    """

    component: str
    service: str
    replicas: int
    resources: Resources
    config_file: str
    command: list[str]
    startup: ProbeArgsDict
    readiness: ProbeArgsDict
    liveness: ProbeArgsDict
    ports: dict[str, ContainerPortArgsDict]
    data: VolumeMountArgsDict
    addresses: str | None
    hooks: str
    tls: VolumeArgsDict
    acl: Acl | None
    acl_file: str
    annotations: Mapping[str, str]
    token_files: tuple[str, ...] = ()
    environment: dict[str, str] = field(default_factory=dict[str, str])
    fields: dict[str, str] = field(default_factory=dict[str, str])
    host_aliases: list[HostAliasArgsDict] = field(default_factory=list[HostAliasArgsDict])
    projections: list[VolumeProjectionArgsDict] = field(default_factory=list[VolumeProjectionArgsDict])
    volumes: list[VolumeArgsDict] = field(default_factory=list[VolumeArgsDict])
    mounts: list[VolumeMountArgsDict] = field(default_factory=list[VolumeMountArgsDict])
    claims: list[PersistentVolumeClaimArgsDict] = field(default_factory=list[PersistentVolumeClaimArgsDict])
    min_ready_seconds: int = 0
    max_unavailable: str = ONE_AT_A_TIME
    lifecycle: LifecycleArgsDict = field(default_factory=LifecycleArgsDict)
    every_node: bool = False


def max_unavailable(role: Role) -> int | str:
    """Return how many pods a rolling update replaces at a time, as Kubernetes takes it: a number or a percentage."""
    return int(role.max_unavailable) if role.max_unavailable.isdecimal() else role.max_unavailable


def pod_template(
    settings: CoreSettings, files: AgentFiles, role: Role, labels: dict[str, str]
) -> PodTemplateSpecArgsDict:
    """Return the template of a role's pods; `labels` select them."""
    spread = node_spread(labels, required=settings.production)
    constraints = [spread]
    # With storage_nodes, each server has one possible node, so the constraint could only keep it from its volume.
    if settings.zone_spread == "required" and not (role.component == SERVER and settings.storage_nodes):
        constraints.append({**spread, "topology_key": ZONE_LABEL, "when_unsatisfiable": "DoNotSchedule"})
    if settings.production and role.component == SERVER:
        spread["min_domains"] = FAILURE_DOMAINS
    # By default only prefer zones: a zonal volume cannot move, so a hard rule could make its pod unschedulable.
    zones: WeightedPodAffinityTermArgsDict = {
        "weight": 100,
        "pod_affinity_term": {
            "topology_key": ZONE_LABEL,
            "label_selector": {"match_labels": labels},
        },
    }
    metadata: ObjectMetaArgsDict = {"labels": labels}
    if role.annotations:
        metadata["annotations"] = role.annotations
    containers = [_container(settings, role), *sidecars(settings)]
    volumes = [*_volumes(files, role), *extra_volumes(settings), *sidecar_volumes(settings)]
    spec: PodSpecArgsDict = {
        **pod_spec(settings, role.service, containers, volumes),
        "termination_grace_period_seconds": _GRACE_SECONDS if role.lifecycle else _GRACE_SECONDS_WITHOUT_HOOK,
    }
    if role.host_aliases:
        spec["host_aliases"] = role.host_aliases
    if not role.every_node:
        spec["topology_spread_constraints"] = constraints
        spec["affinity"] = {"pod_anti_affinity": {"preferred_during_scheduling_ignored_during_execution": [zones]}}
    return {"metadata": with_extra(metadata, settings.extra_metadata.pods), "spec": spec}


def _container(settings: CoreSettings, role: Role) -> ContainerArgsDict:
    keyring = {"KEYRING": agent_config.KEYRING, "AGENT_KEYRING": agent_config.AGENT_KEYRING}
    environment = keyring | token_environment(role.acl) | go_environment(role.resources) | role.environment
    if not settings.recursors:
        environment["CONSUL_RESOLV_CONF"] = "/etc/resolv.conf"
    container: ContainerArgsDict = {
        "name": AGENT,
        "image": settings.image,
        "command": role.command,
        "args": [
            f"-config-dir={agent_config.CONFIG_DIR}",
            "-bind=$(POD_IP)",
            "-client=127.0.0.1 $(POD_IP)",
            f"-config-file={agent_config.ADDRESS_DIR}/$(POD_NAME).json" if role.addresses else "-advertise=$(POD_IP)",
        ],
        "env": [
            *field_variables({"POD_NAME": "metadata.name", "POD_IP": "status.podIP", **role.fields}),
            *variables(environment | settings.extra_environment),
        ],
        "ports": [
            {"name": pod_port(name, load_balanced=bool(settings.server_addresses)), **port}
            for name, port in (_PORTS | role.ports).items()
        ],
        # `consul-cluster status` shows the last line of the log of an agent that does not start.
        "termination_message_policy": "FallbackToLogsOnError",
        "resources": requirements(role.resources),
        "startup_probe": role.startup,
        "readiness_probe": role.readiness,
        "liveness_probe": {**role.liveness, "period_seconds": 10, "failure_threshold": 6},
        "security_context": CONTAINER_SECURITY,
        "volume_mounts": [
            role.data,
            CONFIG_MOUNT,
            GOSSIP_MOUNT,
            TLS_MOUNT,
            _HOOKS_MOUNT,
            *token_mounts(role.acl),
            *([_ADDRESS_MOUNT] if role.addresses else []),
            # Servers write a snapshot to /tmp before they send it.
            TEMPORARY_MOUNT,
            *extra_mounts(settings),
            *role.mounts,
        ],
    }
    if role.lifecycle:
        container["lifecycle"] = role.lifecycle
    return container


def _volumes(files: AgentFiles, role: Role) -> list[VolumeArgsDict]:
    config: list[VolumeProjectionArgsDict] = [
        {
            "config_map": {
                "name": files.config.metadata.name,
                "items": [{"key": role.config_file, "path": role.config_file}],
            }
        },
        *role.projections,
    ]
    if role.acl:
        tokens: SecretProjectionArgsDict = {
            "name": role.acl.agents,
            "items": [{"key": role.acl_file, "path": agent_config.ACL_FILE}],
        }
        config.append({"secret": tokens})
    return [
        {"name": CONFIG_MOUNT["name"], "projected": {"sources": config, "default_mode": FILE_MODE}},
        gossip_volume(files.gossip_secret),
        role.tls,
        {"name": _HOOKS_MOUNT["name"], "config_map": {"name": role.hooks, "optional": True}},
        *token_volumes(role.acl, role.component, *role.token_files),
        {"name": TEMPORARY_MOUNT["name"], "empty_dir": {}},
        *([VolumeArgsDict(name=_ADDRESS_MOUNT["name"], config_map={"name": role.addresses})] if role.addresses else []),
        *role.volumes,
    ]
