"""The service mesh as an add-on."""

from collections.abc import Iterator
from dataclasses import asdict, replace
from typing import Any

import pulumi
from pulumi_kubernetes.batch.v1 import Job

from consul_cluster.addons.base import AddOn, AddOnCluster
from consul_cluster.addons.catalog.names import pods_service
from consul_cluster.addons.catalog.registration_objects import MeshPods, create_registration
from consul_cluster.addons.config_entries.names import INTENTIONS, SERVICE_KINDS
from consul_cluster.addons.mesh import SCRIPTS
from consul_cluster.addons.mesh.bootstrap_keys import IGNORED_KEYS
from consul_cluster.addons.mesh.envoy import cluster_mesh_sidecar
from consul_cluster.addons.mesh.mesh_agents import closed_routes, open_routes_warnings, server_defaults
from consul_cluster.addons.mesh.mesh_objects import (
    create_isolation_check,
    create_mesh,
    create_xds_service,
    isolation_connections,
)
from consul_cluster.addons.mesh.mesh_patches import mesh_spec
from consul_cluster.addons.mesh.names import (
    ENVOY_REFUSALS,
    ISOLATION,
    MESH_LABELS,
    MESH_SYNC,
    NODE_PREFIX,
    STATUS_PORT,
    TRACING,
    XDS,
)
from consul_cluster.addons.mesh.running_envoys import envoy_inquiries
from consul_cluster.addons.mesh.tracing import create_tracing_check
from consul_cluster.addons.monitoring.alert_rule import alert_rule
from consul_cluster.addons.monitoring.prometheus_objects import scrape_annotations
from consul_cluster.addons.syncs.program.mesh.sync import Config
from consul_cluster.addons.syncs.program.teams.checks import ignored_options
from consul_cluster.addons.syncs.sync_pods import (
    EVENTS_RULE,
    NEW_PODS_FIRST,
    SERVICES_RULE,
    SLICES_RULE,
    SyncProgram,
    create_sync_pods,
    token_generation,
)
from consul_cluster.all_settings import Settings
from consul_cluster.basics.identity import MARK, SERVER
from consul_cluster.basics.naming import Naming
from consul_cluster.phases import Foundation, HealthyCore
from consul_cluster.resources.consul.acl_tokens import WRITE_SERVICES, Token
from consul_cluster.resources.consul.agent_config import GRPC_TLS_PORT, HTTPS_PORT
from consul_cluster.resources.contribution import AclStep, Contribution
from consul_cluster.resources.kubernetes.connections import (
    ANYBODY,
    KUBERNETES_API,
    Connection,
    Peers,
    agent_pods,
    in_namespaces,
    tcp,
    with_labels,
    workload_pods,
)
from consul_cluster.settings import PROJECT
from consul_cluster.state.update import Update

_NAME = "mesh"


class Mesh(AddOn):
    """The mesh's sidecars, its NetworkPolicies, and the mesh sync."""

    def contribute(self, naming: Naming, settings: Settings, update: Update) -> Contribution:
        """Return what a mesh needs. Without one, `connectNativeApi` still applies, and an earlier mesh is removed."""
        token = _sync_token(naming, settings)
        used = bool(settings.mesh_namespaces) or update.last.used_add_ons.has(_NAME, token.policy_file)
        has_envoys = settings.mesh_namespaces or settings.chart_namespace
        always = Contribution(
            warnings=[*open_routes_warnings(settings)],
            used=[_NAME] if used else [],
            agent_hooks={f"server-stop.{_NAME}": SCRIPTS / "serve_envoys.sh"} if has_envoys else {},
            agent_config=closed_routes(settings),
            # Envoy's bootstrap has the values of these JSON texts, not the texts.
            secrets=[asdict(settings.tracing)] if "configEntries" in settings.secrets else [],
        )
        if not settings.mesh_namespaces:
            return replace(always, acl_steps=[AclStep(_NAME, SCRIPTS / "remove_mesh.sh", {})] if used else [])
        proves = not settings.allow_open_mesh
        roles = {MESH_SYNC: True, TRACING: settings.tracing, ISOLATION: proves}
        return replace(
            always,
            warnings=[*always.warnings, *_ignored_keys(settings)],
            inquiries=envoy_inquiries(naming, settings, update),
            workloads=[naming.of(role) for role, runs in roles.items() if runs],
            connections=[*_connections(naming, settings), *(isolation_connections(naming) if proves else ())],
            services=[naming.of(XDS)],
            tokens=[token],
            server_defaults=server_defaults(settings),
            alerts=[_refusal_alert(naming, settings)],
        )

    def create_checks(self, cluster: AddOnCluster, base: Foundation, opts: pulumi.ResourceOptions) -> list[Job]:
        """Let Envoy check the tracing before Consul gets it."""
        settings = cluster.settings
        return [create_tracing_check(cluster, opts)] if settings.mesh_namespaces and settings.tracing else []

    def create(self, cluster: AddOnCluster, core: HealthyCore) -> None:
        """Create the mesh. Pods join it, and later add-ons start, when its ports are closed and its sync runs."""
        settings, steps = cluster.settings, core.steps
        if not settings.mesh_namespaces:
            return
        xds = create_xds_service(cluster, core.opts)
        steps.done(*create_mesh(cluster, core.opts))
        proof = (
            [] if settings.allow_open_mesh else [create_isolation_check(core, settings.mesh_namespaces, steps.next())]
        )
        steps.done(*proof, create_sync_pods(mesh_sync_program(cluster.naming, settings), cluster, core))
        config = {"servers": xds.spec.cluster_ip.apply(str), "datacenter": settings.datacenter}
        sidecar = cluster_mesh_sidecar(cluster)
        annotations = scrape_annotations(settings, STATUS_PORT)
        policy = mesh_spec(settings.mesh_namespaces, sidecar, annotations, settings.cluster_domain)
        pods = MeshPods(sidecar, policy, config)
        create_registration(cluster, core.authority, core.services, pods, core.opts, steps.next())


def mesh_sync_program(naming: Naming, settings: Settings) -> SyncProgram:
    """Return what the pods of the mesh sync run. They are ready when the catalog is up to date. Pure."""
    config = Config(
        namespaces=settings.mesh_namespaces,
        gateway_namespace=naming.namespace,
        service=pods_service(naming),
        node_prefix=naming.of(NODE_PREFIX),
        status_port=STATUS_PORT,
        kinds=[*SERVICE_KINDS, INTENTIONS],
        stack_mark=MARK,
        domain=settings.domain,
        logins=settings.service_logins,
    )
    return SyncProgram(
        MESH_SYNC,
        "mesh",
        config,
        [SLICES_RULE, SERVICES_RULE],
        NEW_PODS_FIRST,
        namespace_rules=[EVENTS_RULE],
        namespaces=settings.mesh_namespaces,
        environment=token_generation(settings),
    )


def _sync_token(naming: Naming, settings: Settings) -> Token:
    own = f'node_prefix "{naming.of(NODE_PREFIX)}" {{ policy = "write" }}\n'
    # It needs `mesh` to assign cluster IPs.
    return Token(MESH_SYNC, settings.agent_keys, f'{own}{WRITE_SERVICES}mesh = "write"\n', mounted=True)


def _connections(naming: Naming, settings: Settings) -> Iterator[Connection]:
    """Yield the connections of Envoys to the servers, and those of the mesh sync."""
    servers, sync = agent_pods(naming, SERVER), workload_pods(naming, naming.of(MESH_SYNC))
    (labelled,) = with_labels(MESH_LABELS)
    mesh: Peers = [{**each, **labelled} for each in in_namespaces(settings.mesh_namespaces)]
    yield mesh, servers, tcp(GRPC_TLS_PORT)
    yield sync, servers, tcp(HTTPS_PORT)
    yield sync, ANYBODY, KUBERNETES_API
    yield sync, mesh, tcp(STATUS_PORT)


def _ignored_keys(settings: Settings) -> Iterator[str]:
    """Yield a warning for each key of a config entry that has no effect."""
    for key in (key for key in IGNORED_KEYS if key in settings.proxy_config):
        yield f"{PROJECT}:configEntries: the stack's Envoys ignore {key} in proxy-defaults. {IGNORED_KEYS[key]}"
    for entry in settings.config_entries:
        named = "an entry" if "configEntries" in settings.secrets else f"{entry['Kind']}/{entry['Name']}"
        for problem in ignored_options({**entry}):
            yield f"{PROJECT}:configEntries: {named}: {problem}"


def _refusal_alert(naming: Naming, settings: Settings) -> dict[str, Any]:
    refusals = f'{{__name__=~"{ENVOY_REFUSALS}", namespace=~"{"|".join(settings.envoy_namespaces)}"}}'
    return alert_rule(
        naming,
        "ConsulEnvoyRefusedConfiguration",
        f"count by (pod) ({refusals} > 0)",
        minutes=5,
        severity="warning",
        summary="the Envoy of the pod {{ $labels.pod }} has refused a configuration, and may use old intentions",
        action="Look for `rejected` in the log of the pod's container consul-envoy. Correct configEntries or "
        "envoyImage, and replace the pod.",
        page="docs/reference/proxy/envoy",
    )
