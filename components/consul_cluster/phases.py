"""The phases of every update. What each changes, and why in this order: resources/agents/README.md, Update."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from operator import itemgetter

import pulumi
from pulumi_kubernetes.apps.v1 import StatefulSet
from pulumi_kubernetes.batch.v1 import Job
from pulumi_kubernetes.core.v1 import Service

from consul_cluster.engine.failures import Failure
from consul_cluster.engine.order import Steps, known_after
from consul_cluster.outputs import Parts
from consul_cluster.resources.agents.secrets_and_config_maps import (
    AgentFiles,
    create_agent_config,
    create_agent_files,
    create_certificate_secrets,
    create_start_files,
    fill_secrets,
    mark_formed,
)
from consul_cluster.resources.agents.stateful_sets import agent_specs, create_clients, create_servers
from consul_cluster.resources.agents.token_secrets import Acl, create_acl, declared_accessors, fill_tokens
from consul_cluster.resources.consul.acl_tokens import Token, all_tokens
from consul_cluster.resources.contribution import Contribution, workload_names
from consul_cluster.resources.disruption_budgets import create_disruption_budgets
from consul_cluster.resources.jobs.acl_job import create_acl_job
from consul_cluster.resources.jobs.evidence import Evidence, gather_evidence, has_host, has_hostname, has_succeeded
from consul_cluster.resources.jobs.health_check import Expected, create_health_check, expect
from consul_cluster.resources.jobs.logout import create_logout
from consul_cluster.resources.jobs.preflight import create_preflight
from consul_cluster.resources.kubernetes.annotations import revision
from consul_cluster.resources.kubernetes.cluster import Cluster
from consul_cluster.resources.kubernetes.protection import protected
from consul_cluster.resources.lock import create_lock, create_lock_policy
from consul_cluster.resources.namespace import create_namespace
from consul_cluster.resources.network.policies import create_network_policies
from consul_cluster.resources.network.services import Services, create_dns_service, create_services
from consul_cluster.resources.network.ui_access import announce_ui
from consul_cluster.resources.network.ui_ingress import create_ui_ingress
from consul_cluster.resources.network.ui_route import create_gke_health_check, create_ui_route
from consul_cluster.resources.priority_class import create_priority_class
from consul_cluster.resources.service_accounts import create_service_accounts
from consul_cluster.resources.stashes import create_record, mark_healthy, read_storage_classes
from consul_cluster.resources.trust.authority import AgentCertificates, Authority
from consul_cluster.resources.trust.cert_manager import try_issuers
from consul_cluster.resources.trust.keys import Keys, create_keys
from consul_cluster.resources.volumes import Storage, create_storage
from consul_cluster.state.record import LOCAL_IMAGES, USED_ADD_ONS, Accessors
from consul_cluster.update.hooks.context import Context
from consul_cluster.update.hooks.table import with_hooks
from consul_cluster.update.live.retention import retain_volumes
from consul_cluster.update.ownership import checked_name, refuse_unknown
from consul_cluster.update.plan import Plan


@dataclass(frozen=True)
class Credentials:
    """The keys and tokens of an update."""

    keys: Keys
    tokens: Mapping[str, Token]
    accessors: pulumi.Output[Accessors]


@dataclass(frozen=True)
class Foundation:
    """What pods need. A resource with `opts` waits only for the record."""

    cluster: Cluster
    added: Contribution
    keys: Keys
    authority: Authority
    certificates: AgentCertificates | None
    storage: Storage
    services: Services
    files: AgentFiles
    acl: Acl | None
    context: Context
    opts: pulumi.ResourceOptions


@dataclass(frozen=True)
class Checked:
    """The pre-flight check. A resource with `opts` waits for it. `failure` watches the later Jobs and agents."""

    job: Job
    failure: Failure
    opts: pulumi.ResourceOptions


@dataclass(frozen=True)
class Prepared:
    """What the running servers do before they change, if anything."""

    acl_jobs: Sequence[Job]
    files: AgentFiles


@dataclass(frozen=True)
class Agents:
    """The agents, their DNS and configuration, what the health check expects, their ACL Job, and whether they run."""

    servers: StatefulSet
    dns: Service
    files: AgentFiles
    expected: Expected
    acl_jobs: Sequence[Job]
    evidence: Evidence


@dataclass(frozen=True)
class HealthyCore:
    """What add-ons build on.

    A resource with `opts` waits only for the record, and one with `steps.next()` for the mark `healthy`. `tokens` are
    the secret IDs by token name, known when Consul has created them; None without ACLs.
    """

    cluster: Cluster
    added: Contribution
    authority: Authority
    services: Services
    dns: Service
    files: AgentFiles
    acl: Acl | None
    tokens: pulumi.Output[dict[str, str]] | None
    healthy: pulumi.Stash
    acl_jobs: Sequence[Job]
    steps: Steps
    opts: pulumi.ResourceOptions


def record(context: Context, steps: Steps) -> Credentials:
    """Create the keys, and the record, which needs their fingerprints. Everything else waits for it."""
    plan, opts = context.plan, steps.next()
    name, settings, update, added = plan.naming.name, plan.settings, plan.update, plan.added
    keys = create_keys(name, settings, plan.given_cas, update, with_hooks(context, "key", opts))
    tokens = all_tokens(plan.naming, settings, added.tokens, plan.accessors.revoked)
    accessors = declared_accessors(tokens, keys, plan.accessors)
    classes = read_storage_classes(name, update, opts)
    context.expansions = [storage_class.allow_volume_expansion for storage_class in classes]
    recorded = {**update.record, **added.record, **keys.fingerprints}
    recorded |= {USED_ADD_ONS: [*added.used], LOCAL_IMAGES: plan.local_images}
    # The record waits for the read, because a hook that waited for a failed one would never end.
    steps.done(create_record(name, recorded, known_after(classes, accessors), with_hooks(context, "record", opts)))
    return Credentials(keys, tokens, accessors)


def lay_foundation(context: Context, credentials: Credentials, steps: Steps) -> Foundation:
    """Create the namespace, and what pods need in it: certificates, volumes, files, accounts and connections."""
    plan, keys, opts = context.plan, credentials.keys, steps.next()
    settings, added, given = plan.settings, plan.added, plan.given_cas
    unchecked = Cluster(plan.naming, settings, plan.update, _namespace(context, opts))
    secrets = create_certificate_secrets(unchecked, with_hooks(context, "secret", opts))
    cluster = create_priority_class(refuse_unknown(unchecked, secrets), opts)
    authority = Authority(plan.naming.name, settings, keys.ca, given, try_issuers(cluster, given, opts), opts)
    certificates = authority.sign_for_agents(cluster.naming, opts)
    storage = create_storage(cluster, opts)
    context.volumes = storage.volumes[: settings.server_replicas]
    services = create_services(cluster, added, opts)
    files = create_agent_files(cluster, added, secrets, opts)
    acl = create_acl(cluster, credentials.tokens, keys, credentials.accessors, added.acl_steps, opts)
    create_disruption_budgets(cluster, opts)
    if plan.locks:
        claims = storage.claim_names(cluster.naming.server_pods(settings.server_replicas))
        steps.done(create_lock_policy(cluster, claims, opts))
    steps.done(
        *create_service_accounts(cluster, workload_names(cluster.naming, settings, added), opts),
        *create_network_policies(cluster, added, opts),
        *fill_secrets(cluster, files, authority, certificates, keys, opts),
    )
    return Foundation(cluster, added, keys, authority, certificates, storage, services, files, acl, context, opts)


def _namespace(context: Context, opts: pulumi.ResourceOptions) -> pulumi.Output[str]:
    naming, update = context.plan.naming, context.plan.update
    if not context.plan.settings.create_namespace:
        return pulumi.Output.from_input(naming.namespace)
    return checked_name(create_namespace(naming, update, with_hooks(context, "namespace", opts)), naming, update)


def check_servers(base: Foundation, others: Sequence[Job], failure: Failure, steps: Steps) -> Checked:
    """Run the pre-flight check, after `others`, the checks of add-ons.

    A pre-flight check that passed in a failed update would not run again, so the next could not restart servers.
    """
    steps.done(*others)
    cluster, opts = base.cluster, with_hooks(base.context, "preflight", steps.next())
    revised = revision(agent_specs(cluster, base.files, base.storage, base.acl, base.added).servers)
    preflight = base.context.preflight = create_preflight(cluster, base.files, base.keys, base.acl, revised, opts)
    steps.done(preflight.job)
    return Checked(preflight.job, failure, steps.next())


def prepare(
    base: Foundation, checked: Checked, others: Callable[[pulumi.ResourceOptions], Sequence[Job]], steps: Steps
) -> Prepared:
    """Give the agents their tokens and files. Running servers first create new tokens.

    They also answer the Jobs of add-ons, which `others` creates.
    """
    cluster = base.cluster
    acl_jobs = _run_acl_job(base, base.files, checked, after=[]) if cluster.update.prepares else []
    steps.done(*fill_tokens(cluster, base.acl, [checked.job, *acl_jobs], base.opts))
    saved = others(steps.next())
    start_files = create_start_files(cluster, base.services, base.keys, base.added.agent_hooks, checked.opts)
    steps.done(*start_files, *base.storage.volumes, *base.storage.claims, *saved)
    guarded = with_hooks(base.context, "config", base.opts)
    return Prepared(acl_jobs, create_agent_config(cluster, base.files, [checked.job, *acl_jobs, *saved], guarded))


def run_agents(base: Foundation, checked: Checked, prepared: Prepared, steps: Steps) -> Agents:
    """Start or update the servers, and then the clients. These wait in their pods for tokens that do not exist yet."""
    cluster, context, files = base.cluster, base.context, prepared.files
    specs = agent_specs(cluster, files, base.storage, base.acl, base.added)
    revised, watched = revision(specs.servers, specs.clients), checked.failure.watched
    expected = expect(cluster, base.certificates, base.keys, base.acl, checked.job, revised, steps.next())
    servers = create_servers(
        cluster, specs.servers, watched(with_hooks(context, "servers", steps.next(expected.start)))
    )
    steps.done(servers)
    dns = create_dns_service(cluster, base.opts if cluster.update.lost_dns else steps.next())
    acl_jobs = prepared.acl_jobs or _run_acl_job(base, files, checked, after=[servers])
    clients = create_clients(cluster, specs.clients, watched(with_hooks(context, "clients", steps.beside(*acl_jobs))))
    steps.done(*acl_jobs, clients)
    evidence = gather_evidence(specs, servers, clients, files.config, base.acl, acl_jobs)
    return Agents(servers, dns, files, expected, acl_jobs, evidence)


def _run_acl_job(base: Foundation, files: AgentFiles, checked: Checked, after: Sequence[StatefulSet]) -> list[Job]:
    opts = checked.failure.watched(checked.opts)
    return create_acl_job(base.cluster, files, base.acl, base.added, checked.job, after, opts)


def check_health(base: Foundation, agents: Agents, steps: Steps) -> pulumi.Stash:
    """Run the health check. Return the mark of a healthy cluster."""
    cluster, settings, files = base.cluster, base.cluster.settings, agents.files
    job = create_health_check(cluster, files, base.acl, agents.expected, steps.next())
    opts = protected(steps.next(job), when=cluster.update.protects_keys)
    base.context.confirmations = [has_succeeded(job, agents.expected.environment), agents.evidence.servers_spec]
    healthy = mark_healthy(cluster.naming.name, settings, cluster.update, with_hooks(base.context, "mark", opts))
    steps.done(healthy)
    # In this order: with the ConfigMap but without the mark, the next update may start over, and the new servers
    # would wait for a leader.
    mark_formed(cluster, steps.next())
    return healthy


def open_up(plan: Plan, base: Foundation, agents: Agents, healthy: pulumi.Stash, steps: Steps) -> Parts:
    """Create the web UI's Ingress or route, and the CronJob that logs out dead pods. Return what the outputs need."""
    cluster, authority, acl = base.cluster, base.authority, base.acl
    ingress = create_ui_ingress(cluster, authority, agents.servers, base.opts)
    route, host = create_ui_route(cluster, authority, base.opts), cluster.settings.ingress_host
    if route and plan.on_gke:
        create_gke_health_check(cluster, base.opts)
    announce_ui(cluster, authority.chains, [healthy, *ingress, *route], base.opts)
    create_logout(cluster, agents.files, acl, steps.next())
    return Parts(
        cluster=cluster,
        keys=base.keys,
        authority=authority,
        certificates=base.certificates,
        files=agents.files,
        dns=agents.dns,
        tokens=acl.current_secret_ids() if acl else None,
        evidence=agents.evidence,
        routed=has_hostname(route, host) if route else has_host(ingress, host),
        stanzas=base.added.agent_config,
    )


def protect(plan: Plan, base: Foundation, healthy: pulumi.Stash, steps: Steps) -> None:
    """Keep production's volumes when their claims are deleted, and lock the cluster. Nothing may be declared later."""
    cluster, naming = base.cluster, plan.naming
    if plan.settings.production and plan.settings.storage_class:
        claims = base.storage.claim_names(naming.server_pods(plan.update.servers_so_far))
        retained = retain_volumes(naming.namespace, claims, healthy, base.opts)
        cluster = replace(cluster, namespace=pulumi.Output.all(cluster.namespace, retained).apply(itemgetter(0)))
    create_lock(cluster, closes=plan.locks, opts=steps.last())


def healthy_core(base: Foundation, agents: Agents, healthy: pulumi.Stash, steps: Steps) -> HealthyCore:
    """Return what add-ons build on. Nobody gets a token before it exists."""
    tokens = known_after(agents.acl_jobs, base.acl.current_secret_ids()) if base.acl else None
    return HealthyCore(
        cluster=base.cluster,
        added=base.added,
        authority=base.authority,
        services=base.services,
        dns=agents.dns,
        files=agents.files,
        acl=base.acl,
        tokens=tokens,
        healthy=healthy,
        acl_jobs=agents.acl_jobs,
        steps=steps,
        opts=base.opts,
    )
