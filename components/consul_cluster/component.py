"""The ConsulCluster component: the steps of every update, in the order in which data flows."""

from collections.abc import Iterator, Mapping
from datetime import UTC, datetime, timedelta

import pulumi

from consul_cluster.agents.agent_files import (
    create_agent_config,
    create_agent_files,
    create_certificate_secrets,
    create_start_files,
    fill_secrets,
    mark_formed,
)
from consul_cluster.agents.stateful_sets import agent_specs, create_clients, create_servers, revision
from consul_cluster.agents.token_secrets import create_acl, declared_accessors, fill_tokens
from consul_cluster.applications.cluster_dns import create_cluster_dns
from consul_cluster.applications.intention_warnings import unknown_service_warnings
from consul_cluster.applications.mesh_gateway import create_mesh_gateway
from consul_cluster.applications.mesh_objects import create_mesh
from consul_cluster.applications.official_chart import create_chart_secret
from consul_cluster.applications.registration_objects import create_registration
from consul_cluster.changes.guard import ServersGuard, create_guard, mark_healthy
from consul_cluster.changes.update import Update, read_update
from consul_cluster.checks import check_declaration
from consul_cluster.consul.acl_tokens import METRICS, all_tokens
from consul_cluster.consul.merged_config import unequal_limits
from consul_cluster.consul_versions import unmaintained_warning
from consul_cluster.identity import COMPONENT_TYPE, PROJECT
from consul_cluster.jobs.acl_job import create_acl_job
from consul_cluster.jobs.health_check import create_health_check
from consul_cluster.jobs.logout import create_logout
from consul_cluster.jobs.peer_watch import create_peer_watch
from consul_cluster.jobs.preflight import create_preflight
from consul_cluster.jobs.snapshots import create_snapshot_cron_jobs, create_snapshot_job, create_snapshot_scripts
from consul_cluster.kubernetes.disruption_budgets import create_disruption_budgets
from consul_cluster.kubernetes.namespace import create_namespace, refuse_unknown
from consul_cluster.kubernetes.priority_class import create_priority_class
from consul_cluster.kubernetes.protection import protected
from consul_cluster.kubernetes.service_accounts import create_service_accounts
from consul_cluster.monitoring.prometheus_objects import create_monitoring
from consul_cluster.naming import Naming
from consul_cluster.network.policies import create_network_policies
from consul_cluster.network.services import create_services
from consul_cluster.network.ui_ingress import create_ui_ingress
from consul_cluster.order import Steps, known_after
from consul_cluster.outputs import Outputs, Parts, output_values
from consul_cluster.secret_settings import component_inputs, hide, hiding
from consul_cluster.settings import Settings
from consul_cluster.storage import create_storage
from consul_cluster.trust.authority import Authority
from consul_cluster.trust.cert_manager import try_issuers
from consul_cluster.trust.given_ca import GivenCa, expiring_cas, given_cas
from consul_cluster.trust.keys import create_keys


class ConsulCluster(pulumi.ComponentResource, Outputs):
    """A Consul cluster in a namespace of its own: servers, clients, their keys, certificates, volumes and Services.

    Its attributes are its outputs: what other programs need to use the cluster.
    """

    def __init__(self, name: str, settings: Settings, opts: pulumi.ResourceOptions | None = None) -> None:
        """Declare the cluster; `name` is also the name of the servers' StatefulSet and Service.

        Raises RunError, before anything is registered, if the cluster cannot have the name or a setting.
        """
        update, naming, now = read_update(name, settings), Naming(name, settings.namespace), datetime.now(UTC)
        check_declaration(naming, settings, update, now)
        super().__init__(COMPONENT_TYPE, name, component_inputs(settings), hiding(settings, opts))
        given = given_cas(settings.ca_certificates, settings.ca_keys)
        for warning in (*_warnings(settings, update, given, now), *unequal_limits(naming, settings)):
            pulumi.warn(warning, self)
        steps = Steps(self)

        # Guard. It needs fingerprints of the keys, and everything else waits for it.
        keys = create_keys(name, settings, given, update.generations, steps.next())
        tokens = all_tokens(naming, settings)
        accessors = declared_accessors(tokens, keys)
        steps.done(create_guard(name, update, keys.fingerprints, accessors, steps.next()))

        # Namespace.
        cluster = create_namespace(naming, settings, update, steps.next())
        secrets = create_certificate_secrets(cluster, steps.next())
        cluster = create_priority_class(refuse_unknown(cluster, secrets), steps.next())

        # Certificates, and what pods need besides: volumes, files, accounts, connections.
        guarded = steps.next()
        authority = Authority(name, settings, keys.ca, given, try_issuers(cluster, given, guarded), guarded)
        certificates = authority.sign_for_agents(naming, guarded)
        storage = create_storage(cluster, guarded)
        services = create_services(cluster, guarded)
        files = create_agent_files(cluster, secrets, guarded)
        acl = create_acl(cluster, tokens, keys, accessors.apply(update.revoked), guarded)
        snapshots = create_snapshot_scripts(cluster, acl, keys, guarded)
        create_disruption_budgets(cluster, guarded)
        steps.done(
            *create_service_accounts(cluster, guarded),
            *create_network_policies(cluster, guarded),
            *fill_secrets(cluster, files, authority, certificates, keys, guarded),
        )

        # Pre-flight check.
        servers_guard = ServersGuard(name, storage.volumes[: settings.server_replicas])
        revised = revision(agent_specs(cluster, files, storage, acl).servers)
        preflight = create_preflight(cluster, files, keys, acl, revised, servers_guard.check(steps.next()))
        steps.done(preflight)
        checked = steps.next()

        # ACLs. The ACL Job follows the servers, unless agents get other tokens, which must exist before.
        acl_jobs = create_acl_job(cluster, files, acl, preflight, [], checked) if update.prepares else []
        steps.done(*fill_tokens(cluster, acl, [preflight, *acl_jobs], guarded))
        prepared = steps.next()
        saved = create_snapshot_job(cluster, files, snapshots, [], prepared) if update.prepares else []
        steps.done(*create_start_files(cluster, services, keys, checked), *storage.volumes, *storage.claims, *saved)

        # Servers, then clients. These wait in their pods for tokens that do not exist yet.
        files = create_agent_config(cluster, files, [preflight, *acl_jobs, *saved], guarded)
        specs = agent_specs(cluster, files, storage, acl)
        servers = create_servers(cluster, specs.servers, servers_guard.servers(steps.next()))
        steps.done(servers)
        acl_jobs = acl_jobs or create_acl_job(cluster, files, acl, preflight, [servers], checked)
        clients = create_clients(cluster, specs.clients, servers_guard.clients(steps.beside(*acl_jobs)))
        steps.done(*acl_jobs, clients)

        # Health.
        revised = revision(specs.servers, specs.clients)
        health = create_health_check(cluster, files, certificates, keys, acl, preflight, revised, steps.next())
        healthy = mark_healthy(name, settings, update, protected(steps.next(health), when=settings.production))
        # In this order: with the ConfigMap but without the mark, the next update may start over, and the new servers
        # would wait for a leader.
        mark_formed(cluster, steps.next(healthy))
        create_snapshot_cron_jobs(cluster, files, snapshots, steps.next(healthy))
        if not update.prepares:
            create_snapshot_job(cluster, files, snapshots, [healthy], prepared)

        # Edge: how monitoring, users and applications reach the agents. Nobody gets a token before it exists.
        issued = known_after(acl_jobs, acl.current_secret_ids()) if acl else None
        create_monitoring(cluster, authority, issued[METRICS] if issued is not None else None, guarded)
        create_chart_secret(cluster, authority, issued, guarded)
        create_ui_ingress(cluster, authority, servers, guarded)
        # No pod joins the mesh before its ports are closed.
        closed = create_mesh(cluster, guarded)
        create_registration(cluster, authority, services, guarded, steps.next(healthy, *closed))
        create_cluster_dns(cluster, services, steps.next(healthy))
        create_mesh_gateway(cluster, acl, steps.next(healthy, *closed))
        create_peer_watch(cluster, files, acl, steps.next(healthy))
        create_logout(cluster, files, acl, steps.next(healthy))

        parts = Parts(cluster, keys, authority, certificates, files, services, issued)
        Outputs.__init__(self, **hide(settings, output_values(parts)))
        self.register_outputs(self.outputs())


def _warnings(settings: Settings, update: Update, given: Mapping[int, GivenCa], now: datetime) -> Iterator[str]:
    if not update.creates:
        yield from (f"{PROJECT}:{each.key}{each.path}: {each.reason}" for each in settings.doubtful())
    if settings.production and "image" not in settings.secrets and (warning := unmaintained_warning(settings.image)):
        yield warning
    if settings.would_expose_keys and not settings.closes_connect_api:
        yield (
            f"{PROJECT}:connectNativeApi: with `open`, callers without a token can read the mesh's private keys: "
            "docs/security.md, Advisories"
        )
    yield from expiring_cas(given, now + timedelta(hours=settings.certificate_renewal_hours))
    if (hours := settings.snapshot_pause_hours) >= settings.snapshot_max_age_hours:
        yield (
            f"{PROJECT}:snapshotMaxAgeHours: up to {hours} hours pass between two snapshots, or two of their tests, so "
            f"an alert about their age would fire. Set {hours + 1} or more"
        )
    yield from unknown_service_warnings(settings)
    if update.left_mesh:
        yield (
            f"{PROJECT}:meshNamespaces loses {', '.join(update.left_mesh)}: the ports of pods in the mesh open there. "
            "If there still are such pods, see docs/mesh.md, Leave the mesh"
        )
    if settings.allow_degraded:
        yield "allowDegraded is true: servers may restart although others are missing"
    if update.starts_over:
        yield f"The cluster was never healthy, and starts over: attempt {update.attempt}"
