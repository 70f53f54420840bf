"""The StatefulSets of servers and clients. How agents start, restart and leave: README.md beside this file."""

import math
from collections.abc import Mapping
from dataclasses import dataclass
from typing import NamedTuple, cast

import pulumi
from pulumi_kubernetes.apps.v1 import DaemonSet, DaemonSetSpecArgsDict, StatefulSet, StatefulSetSpecArgsDict
from pulumi_kubernetes.apps.v1.outputs import StatefulSetSpec
from pulumi_kubernetes.core.v1 import LifecycleArgsDict, ProbeArgsDict, VolumeMountArgsDict
from pulumi_kubernetes.meta.v1 import ObjectMetaArgsDict

from consul_cluster.basics.identity import CLIENT, DAEMON_SET, REPLICAS_ANNOTATION, REVISION_ANNOTATION, SERVER
from consul_cluster.engine.output_values import UNKNOWN
from consul_cluster.resources.agents import SCRIPTS
from consul_cluster.resources.agents.daemon_set import DAEMON_SET_MINUTES, create_daemon_set, daemon_set_spec
from consul_cluster.resources.agents.mounts import management_environment, tls_volume
from consul_cluster.resources.agents.pod_template import (
    CLIENT_ANSWERS,
    HAD_SERVER,
    HAS_LEADER,
    ONE_AT_A_TIME,
    STOP_SECONDS,
    Role,
    max_unavailable,
    pod_template,
)
from consul_cluster.resources.agents.secrets_and_config_maps import AgentFiles
from consul_cluster.resources.agents.token_secrets import Acl
from consul_cluster.resources.consul import agent_config
from consul_cluster.resources.contribution import Contribution
from consul_cluster.resources.kubernetes.annotations import PATCH_FORCE, revision
from consul_cluster.resources.kubernetes.cluster import Cluster
from consul_cluster.resources.kubernetes.lint_waivers import waivers
from consul_cluster.resources.kubernetes.protection import protected
from consul_cluster.resources.kubernetes.scripts import shell, with_library
from consul_cluster.resources.kubernetes.wait_reasons import watch_rollout
from consul_cluster.resources.volumes import Storage
from consul_cluster.settings import CoreSettings

# 30 minutes at one probe a second, or 90 if each runs into its time-out, as without a leader: do not restart a server
# while it installs a large snapshot from the leader.
_VOTE_PROBES = 1800
_VOTE_TIMEOUT_SECONDS = 3

# Production watches every server. Development watches the first one briefly, to keep its rolling update fast.
PRODUCTION_WATCH_SECONDS = 60
_DEVELOPMENT_WATCH_SECONDS = 5

# The script gives the agent 4 s. On an overloaded node, the script itself can need much longer.
_ALIVE_TIMEOUT_SECONDS = 60

# A client is the first process of its container, so the ID of its parent is 0.
_CLIENT_IS_ALIVE = ["sh", "-c", with_library("require_life / 0")]

# A deadlocked server does not end after SIGTERM. This is enough to hand over leadership (stop.sh).
_HUNG_GRACE_SECONDS = 30

# Kubernetes creates this file anew with each container, https://kubernetes.io/docs/tasks/debug/debug-application/determine-reason-pod-failure/
_TERMINATION_LOG = "/dev/termination-log"

# A client that leaves takes its instances out of the catalog. Their owners need a moment to notice it, and to
# register with another client.
_BEFORE_LEAVING: LifecycleArgsDict = {"pre_stop": {"exec_": {"command": ["sleep", "5"]}}}

# The container's command passes SIGTERM on to the agent (start_server.sh).
_COMMAND_PID = "1"

# This name leads to the stand-in, and then to the server. Handlers of watches inherit CONSUL_HTTP_ADDR from the server,
# so it must still work when the stand-in has stopped.
_STAND_IN_HOST = "api.localhost"
_STAND_IN_IP = "127.0.0.2"

# 30 minutes at one probe a second: restart only a client that hangs, because it waits for the servers by itself
# (start_client.sh). Kubernetes delays the restart of a container only if it was restarted within the last 10 minutes.
_START_PROBES = 1800

# Kubernetes' failureThreshold.
_DEFAULT_FAILURES = 3

# How long `pulumi up` waits for a StatefulSet: Pulumi's default of 10 minutes, and more for each pod, because a rolling
# update takes one after the other. A server may wait STOP_SECONDS and then load a large snapshot. A new StatefulSet
# starts all pods at once.
_WAIT_MINUTES = 10
_MINUTES_PER_SERVER = 3
_MINUTES_PER_CLIENT = 1
_NEW_SERVERS_MINUTES = _WAIT_MINUTES + _MINUTES_PER_SERVER

_IGNORED = (
    "clientMaxUnavailable is ignored, and every preview shows it as a change: the feature gate "
    "MaxUnavailableStatefulSet of this Kubernetes cluster is off. Enable it in kube-apiserver and "
    "kube-controller-manager, or remove the setting"
)


class _Minutes(NamedTuple):
    """How long `pulumi up` waits for a StatefulSet."""

    create: int
    update: int


@dataclass(frozen=True)
class AgentSpecs:
    """The specs of the servers' StatefulSet, and of the clients' StatefulSet or DaemonSet."""

    servers: StatefulSetSpecArgsDict
    clients: StatefulSetSpecArgsDict | DaemonSetSpecArgsDict


def annotated_revision(spec: Mapping[str, object]) -> pulumi.Output[str]:
    """Return the value of REVISION_ANNOTATION. Without the claim templates, larger volumes do not change it."""
    return revision({key: value for key, value in spec.items() if key != "volume_claim_templates"})


def agent_specs(
    cluster: Cluster, files: AgentFiles, storage: Storage, acl: Acl | None, added: Contribution
) -> AgentSpecs:
    """Return the specs: servers with one persistent volume each, and clients with an emptyDir."""
    naming, settings = cluster.naming, cluster.settings
    addresses = {
        "CONSUL_HTTP_ADDR": agent_config.OWN_URL,
        "CONSUL_SERVERS_URL": agent_config.servers_url(naming),
        "CONSUL_CACERT": f"{agent_config.TLS_DIR}/{agent_config.CA_CERTIFICATE}",
        "CONSUL_HOOKS_DIR": agent_config.HOOKS_DIR,
    }
    data: VolumeMountArgsDict = {"name": storage.name, "mount_path": agent_config.DATA_DIR}
    limits = (str(STOP_SECONDS), str(agent_config.election_seconds(settings)))
    servers = Role(
        component=SERVER,
        service=naming.name,
        replicas=settings.server_replicas,
        resources=settings.server_resources,
        config_file=agent_config.SERVER_FILE,
        command=shell(SCRIPTS / "start_server.sh"),
        startup={
            "exec_": {"command": shell(SCRIPTS / "vote.sh", *_watch(settings))},
            "period_seconds": 1,
            "timeout_seconds": _VOTE_TIMEOUT_SECONDS,
            "failure_threshold": _VOTE_PROBES,
        },
        readiness=_has_leader(settings),
        liveness={
            "exec_": {"command": shell(SCRIPTS / "alive.sh", agent_config.LOG_DIR, _TERMINATION_LOG, _COMMAND_PID)},
            "timeout_seconds": _ALIVE_TIMEOUT_SECONDS,
            "termination_grace_period_seconds": _HUNG_GRACE_SECONDS,
        },
        ports={"rpc": {"container_port": agent_config.SERVER_RPC_PORT}},
        data={**data, "sub_path_expr": storage.sub_path} if storage.sub_path else data,
        addresses=naming.load_balanced_addresses if settings.server_addresses else naming.addresses,
        hooks=naming.hooks,
        tls=tls_volume(files.server_secret, files.server_files),
        acl=acl,
        acl_file=agent_config.SERVER_ACL,
        annotations=added.agent_annotations,
        token_files=(agent_config.MANAGEMENT_TOKEN,),
        environment={
            **addresses,
            "CONSUL_OWN_GRPC_URL": f"https://127.0.0.1:{agent_config.GRPC_TLS_PORT}",
            "CONSUL_STAND_IN_ADDR": f"{_STAND_IN_HOST}:{agent_config.HTTP_PORT}",
            "CONSUL_STAND_IN_IP": _STAND_IN_IP,
            "CONSUL_DNS_SERVICE_URL": f"https://{naming.host(naming.dns_service)}",
            "VOTER_FILE": agent_config.VOTER_FILE,
            "NODE_ID_FILE": agent_config.NODE_ID_FILE,
            "FORMED_FILE": f"{agent_config.CONFIG_DIR}/{agent_config.FORMED_FILE}",
            **management_environment(acl),
            **_management_generation(settings, acl),
            **added.server_environment,
        },
        fields={"CONSUL_POD_REVISION": "metadata.labels['controller-revision-hash']"},
        host_aliases=[{"ip": ip, "hostnames": [_STAND_IN_HOST]} for ip in (_STAND_IN_IP, "127.0.0.1")],
        projections=[
            {"config_map": {"name": naming.bootstrap}},
            {"config_map": {"name": naming.formed, "optional": True}},
        ],
        volumes=[*added.server_volumes.values()],
        mounts=[
            {"name": volume["name"], "mount_path": path, "read_only": True}
            for path, volume in added.server_volumes.items()
        ],
        claims=[storage.claim],
        lifecycle={"pre_stop": {"exec_": {"command": shell(SCRIPTS / "stop.sh", *limits)}}},
    )
    clients = Role(
        component=CLIENT,
        service=naming.clients,
        replicas=settings.client_replicas,
        resources=settings.client_resources,
        config_file=agent_config.CLIENT_FILE,
        command=shell(SCRIPTS / "start_client.sh"),
        startup={**CLIENT_ANSWERS, "period_seconds": 1, "failure_threshold": _START_PROBES},
        readiness=HAD_SERVER,
        liveness={"exec_": {"command": _CLIENT_IS_ALIVE}, "timeout_seconds": _ALIVE_TIMEOUT_SECONDS},
        ports={},
        data={"name": "data", "mount_path": agent_config.DATA_DIR},
        addresses=naming.client_addresses if settings.stable_clients else None,
        hooks=naming.hooks,
        tls=tls_volume(files.client_secret, files.client_files),
        acl=acl,
        acl_file=agent_config.CLIENT_ACL,
        annotations=added.agent_annotations,
        environment={
            **addresses,
            "JOIN_URL": agent_config.join_url(naming),
            **cluster.update.environment,
            **_removed_cas(cluster),
        },
        # A client syncs several files for each registration, one registration at a time. Clients that do not
        # keep their identity have the disk, on which their ID outlasts a restart of the node.
        volumes=[{"name": "data", "empty_dir": {"medium": "Memory"} if settings.stable_clients else {}}],
        min_ready_seconds=settings.client_min_ready_seconds,
        max_unavailable=settings.client_max_unavailable,
        lifecycle={} if settings.stable_clients else _BEFORE_LEAVING,
        every_node=settings.client_kind == DAEMON_SET,
    )
    clients_spec = daemon_set_spec(cluster, files, clients) if clients.every_node else _spec(cluster, files, clients)
    return AgentSpecs(_spec(cluster, files, servers), clients_spec)


def watch_seconds(settings: CoreSettings) -> int:
    """Return for how long a server with a new pod template must vote until it has started."""
    return PRODUCTION_WATCH_SECONDS if settings.production else _DEVELOPMENT_WATCH_SECONDS


def _watch(settings: CoreSettings) -> list[str]:
    """Return the arguments of vote.sh."""
    only_first = [] if settings.production else [f"{agent_config.CONFIG_DIR}/{agent_config.BOOTSTRAP_FILE}"]
    return [str(watch_seconds(settings)), *only_first]


def _has_leader(settings: CoreSettings) -> ProbeArgsDict:
    """Return the servers' readiness probe, which tolerates one round of an election.

    From Kubernetes 1.37 on, a rolling update deletes all outdated, unready pods at once. Without a leader, a probe
    takes 2 s, and the first round of an election up to 4 s with the multiplier 1 (agent_config.election_seconds).
    """
    if settings.raft_multiplier == 1:
        return HAS_LEADER
    return {**HAS_LEADER, "failure_threshold": _DEFAULT_FAILURES * settings.raft_multiplier}


def _management_generation(settings: CoreSettings, acl: Acl | None) -> dict[str, str]:
    """Return an environment variable whose change restarts the servers, which do not reload the management token."""
    return {"MANAGEMENT_TOKEN_GENERATION": str(settings.management_keys[0])} if acl else {}


def _removed_cas(cluster: Cluster) -> dict[str, str]:
    """Return an environment variable whose change restarts the clients after servers have stopped trusting a CA.

    When a client starts, a server tells it the CAs that the server trusts (ManualCARoots in Consul's
    agent/consul/auto_encrypt_endpoint.go). The client trusts them, in addition to those in its file, until it restarts.
    So it restarts in the update after the one that removed the CA.
    """
    removed = cluster.update.confirmed.removed_cas
    return {"REMOVED_CAS": str(removed)} if removed else {}


def create_servers(cluster: Cluster, spec: StatefulSetSpecArgsDict, opts: pulumi.ResourceOptions) -> StatefulSet:
    """Create the servers' StatefulSet."""
    declared = annotated_revision(spec)
    if cluster.update.starts_over and pulumi.runtime.is_dry_run():
        # The preview of a replacement asks the API server whether it would take the new spec, but the old StatefulSet
        # is still there, so the answer is no. Pulumi does not ask if a value is unknown.
        spec = {**spec, "service_name": UNKNOWN}
    if cluster.update.healthy:
        # Kubernetes cannot change the template. It matters only for a claim that somebody deletes: the others exist.
        opts = pulumi.ResourceOptions.merge(opts, pulumi.ResourceOptions(ignore_changes=["spec.volumeClaimTemplates"]))
    minutes = _Minutes(create=_NEW_SERVERS_MINUTES, update=server_minutes(cluster.settings.server_replicas))
    return _stateful_set(cluster, _metadata(cluster, SERVER, declared), spec, minutes, opts)


def server_minutes(servers: int) -> int:
    """Return how many minutes `pulumi up` waits for so many servers that start one after the other."""
    return _WAIT_MINUTES + servers * _MINUTES_PER_SERVER


def create_clients(
    cluster: Cluster, spec: StatefulSetSpecArgsDict | DaemonSetSpecArgsDict, opts: pulumi.ResourceOptions
) -> StatefulSet | DaemonSet:
    """Create the clients' StatefulSet or DaemonSet."""
    settings, metadata = cluster.settings, _metadata(cluster, CLIENT, annotated_revision(spec))
    if settings.client_kind == DAEMON_SET:
        return create_daemon_set(cluster, metadata, cast("DaemonSetSpecArgsDict", spec), opts)
    minutes = client_minutes(settings)
    spec = cast("StatefulSetSpecArgsDict", spec)
    clients = _stateful_set(cluster, metadata, spec, _Minutes(minutes, minutes), opts)
    clients.spec.apply(lambda live: pulumi.warn(_IGNORED, clients) if is_ignored(settings, live) else None)
    return clients


def client_minutes(settings: CoreSettings) -> int:
    """Return how many minutes `pulumi up` waits for the clients."""
    per_client = _MINUTES_PER_CLIENT + math.ceil(settings.client_min_ready_seconds / 60)
    return _WAIT_MINUTES + settings.client_replicas * per_client


def rollout_minutes(settings: CoreSettings) -> int:
    """Return how many minutes `pulumi up` waits for the servers and the clients together."""
    clients = DAEMON_SET_MINUTES if settings.client_kind == DAEMON_SET else client_minutes(settings)
    return server_minutes(settings.server_replicas) + clients


def is_ignored(settings: CoreSettings, live: StatefulSetSpec) -> bool:
    """Return whether Kubernetes has dropped client_max_unavailable from the StatefulSet: it needs a feature gate."""
    if settings.client_max_unavailable == ONE_AT_A_TIME:
        return False
    rolling_update = live.update_strategy.rolling_update if live.update_strategy else None
    return rolling_update is None or rolling_update.max_unavailable is None


def _metadata(cluster: Cluster, component: str, declared: pulumi.Output[str]) -> ObjectMetaArgsDict:
    name = cluster.naming.name if component == SERVER else cluster.naming.clients
    annotations = {**PATCH_FORCE, **waivers(cluster.settings), REVISION_ANNOTATION: declared}
    if component == SERVER:
        annotations[REPLICAS_ANNOTATION] = str(cluster.settings.server_replicas)
    return {**cluster.metadata(name, component), "annotations": annotations}


def _stateful_set(
    cluster: Cluster,
    metadata: ObjectMetaArgsDict,
    spec: StatefulSetSpecArgsDict,
    minutes: _Minutes,
    opts: pulumi.ResourceOptions,
) -> StatefulSet:
    limits = pulumi.CustomTimeouts(create=f"{minutes.create}m", update=f"{minutes.update}m")
    name = str(metadata.get("name"))
    opts = pulumi.ResourceOptions.merge(
        protected(opts, when=cluster.update.protects_data),
        pulumi.ResourceOptions(custom_timeouts=limits, hooks=watch_rollout("StatefulSet", name, max(minutes), opts)),
    )
    return StatefulSet(name, metadata=metadata, spec=spec, opts=opts)


def _spec(cluster: Cluster, files: AgentFiles, role: Role) -> StatefulSetSpecArgsDict:
    settings = cluster.settings
    labels = cluster.naming.labels(role.component)
    spec: StatefulSetSpecArgsDict = {
        "service_name": role.service,
        "replicas": role.replicas,
        "selector": {"match_labels": labels},
        # Start all pods at once: none is ready before a majority runs. This does not apply to rolling updates.
        "pod_management_policy": "Parallel",
        "min_ready_seconds": role.min_ready_seconds,
        # A StorageClass may delete the volume with its claim, and Kubernetes gives a released volume to no new claim.
        "persistent_volume_claim_retention_policy": {"when_deleted": "Retain", "when_scaled": "Retain"},
        "template": pod_template(settings, files, role, labels),
        "volume_claim_templates": role.claims,
    }
    # One at a time is Kubernetes' default. Without its feature gate, Kubernetes drops the field.
    if role.max_unavailable != ONE_AT_A_TIME:
        limit = max_unavailable(role)
        spec["update_strategy"] = {"type": "RollingUpdate", "rolling_update": {"max_unavailable": limit}}
    return spec
