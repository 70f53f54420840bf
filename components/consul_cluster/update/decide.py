"""Decide an update from the settings and the facts: its refusals, its warnings, and what it declares. Pure."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import timedelta
from typing import Any

import pulumi

from consul_cluster.basics.consul_versions import LAST_1_22, unmaintained_warning
from consul_cluster.basics.fingerprint import fingerprint
from consul_cluster.basics.kubectl import KubectlError, Object, not_checked
from consul_cluster.basics.naming import Naming, name_problem
from consul_cluster.engine.order import is_protected
from consul_cluster.engine.provider_config import RENDER
from consul_cluster.resources.consul.merged_config import initial_ca_options, refused_configs, unequal_limits
from consul_cluster.resources.consul.outside_agents import unusable_names
from consul_cluster.resources.contribution import Contribution
from consul_cluster.resources.kubernetes.platform import GKE_HEALTH_CHECKS
from consul_cluster.resources.lock import LOCK_TYPE, NEW_LOCK, unlocked
from consul_cluster.resources.network.services import unknown_services
from consul_cluster.resources.trust.dns_names import client_dns_names, server_dns_names
from consul_cluster.resources.trust.given_ca import GivenCa, expiring_cas, given_cas, unusable_cas
from consul_cluster.settings import PROJECT, CoreSettings, Problem, SettingsError
from consul_cluster.settings.generations import generation_name
from consul_cluster.state.record import CA_KEY, Accessors
from consul_cluster.state.stack_state import declared_replicas, last_outputs
from consul_cluster.state.update import Update, refused_changes, update_of
from consul_cluster.update.choices import described_storage, with_storage
from consul_cluster.update.hooks.stuck_servers import stuck_servers
from consul_cluster.update.interrupted import reapplied
from consul_cluster.update.live.accessors import known_accessors
from consul_cluster.update.live.findings import (
    Move,
    by_name,
    deleted_storage,
    described_moves,
    detached_pods,
    moved_agents,
)
from consul_cluster.update.live.retention import deletable_volumes, described_retention
from consul_cluster.update.location import Found
from consul_cluster.update.observe import Facts
from consul_cluster.update.rules.live_refusals import another_cluster, another_kubernetes, blocked, scaled_by_hand
from consul_cluster.update.rules.platform import platform_problems, platform_warnings, without_local_ingress
from consul_cluster.update.unknown_settings import about_known, described_unknown, needed_values


@dataclass(frozen=True)
class Plan:
    """An update that is not refused. `settings` are the declared ones, with the choice of the volumes."""

    naming: Naming
    settings: CoreSettings
    update: Update
    added: Contribution
    given_cas: Mapping[int, GivenCa]
    last_outputs: Mapping[str, Any]
    accessors: Accessors
    """What the state and Kubernetes know of the tokens of earlier updates."""
    moves: Sequence[Move]
    interrupted: Mapping[str, Object]
    """The live objects of the workloads that an interrupted update has changed, by URN."""
    reapplied: Mapping[str, str]
    """The value of REAPPLIED_ANNOTATION, by the name of each workload that has it."""
    has_stuck_servers: bool
    depends: bool
    """Whether the component depends on other resources, which may change Kubernetes before it."""
    locks: bool
    """Whether the update locks the cluster."""
    on_gke: bool
    """Whether the web UI's route needs a health check for GKE's load balancer."""
    warnings: Sequence[str]
    notes: Sequence[str]


def decide(declared: CoreSettings, facts: Facts) -> Plan:
    """Return the plan. Raises RunError if the cluster cannot have its provider, its name, a setting or a change."""
    naming, platform = facts.naming, facts.platform
    # An update has waited for the resources whose outputs the settings have.
    depends = bool(facts.opts.depends_on or (facts.previews and declared.origin.resources))
    if problems := needed_values(declared, facts.update.last):
        raise SettingsError(problems)
    _check_declaration(declared, facts)
    _check_location(facts)
    settings = without_local_ingress(with_storage(declared, facts.update, platform, depends=depends), platform)
    moves, adopts = moved_agents(naming, facts.objects), facts.update.adopts
    # The volumes are part of the update's record.
    update = update_of(
        naming.name,
        settings,
        facts.state,
        adopts=adopts,
        connected=facts.connected,
        moved=bool(moves),
        protected=is_protected(facts.opts),
    )
    given = given_cas(settings.ca_certificates, settings.ca_keys)
    fingerprints = {generation_name(CA_KEY, generation): fingerprint(ca.identity) for generation, ca in given.items()}
    if refused := refused_changes(settings, update, fingerprints):
        raise pulumi.RunError("\n".join(refused))

    live = _check_live_objects(settings, update, moves, facts)

    inquiries = facts.added.inquiries
    judged = [found for each in inquiries for found in each.judge([facts.answers[asked] for asked in each.questions])]
    # Resources on which the component depends may create what Kubernetes lacks.
    lacking = about_known(settings, platform_problems(settings, update, platform))
    certain = [*(each for each in judged if isinstance(each, Problem)), *(() if depends else lacking)]
    if problems := about_known(settings, certain):
        raise SettingsError(problems)

    locks, unprotected = _lock(settings, facts)
    warnings = [
        *live,
        *(unprotected if settings.production else ()),
        *(f"Unless a resource in depends_on changes this, {problem}" for problem in lacking),
        *_warnings(settings, update, given, facts),
        *facts.added.warnings,
        *platform_warnings(settings, update, platform),
        *(each for each in judged if isinstance(each, str)),
    ]
    notes = [*_notes(declared, settings, facts), *(() if settings.production else unprotected)]
    if locks and LOCK_TYPE not in update.types and (update.healthy or not settings.create_namespace):
        notes.append(NEW_LOCK)
    # The servers and tokens of an earlier attempt do not last.
    outputs = {} if update.starts_over else last_outputs(facts.state, naming.name)
    accessors = known_accessors(naming, update.last.accessors, facts.objects)
    on_gke = platform.has_gke_health_checks is True or GKE_HEALTH_CHECKS.resource_type in update.types
    return Plan(
        naming=naming,
        settings=settings,
        update=update,
        added=facts.added,
        given_cas=given,
        last_outputs=outputs,
        accessors=accessors,
        moves=moves,
        interrupted=facts.interrupted,
        reapplied=reapplied(facts.state),
        has_stuck_servers=any(stuck_servers(naming.server_pods(settings.server_replicas), facts.objects)),
        depends=depends,
        locks=locks,
        on_gke=on_gke,
        warnings=about_known(settings, warnings),
        notes=about_known(settings, notes),
    )


def _lock(settings: CoreSettings, facts: Facts) -> tuple[bool, list[str]]:
    """Return whether the update locks the cluster, and a message if it cannot."""
    obstacle = facts.lock_obstacle
    if not settings.lock_enabled:
        return False, []
    if isinstance(obstacle, KubectlError) and (facts.previews or not facts.connected):
        # The update will ask. Without a cluster, a preview shows what a new stack usually gets.
        return facts.update.creates and not facts.connected, []
    return not obstacle, [unlocked(settings, str(obstacle))] if obstacle else []


def _check_declaration(settings: CoreSettings, facts: Facts) -> None:
    naming, added = facts.naming, facts.added
    if facts.renders:
        raise pulumi.RunError(
            f"A ConsulCluster cannot use a Kubernetes provider with {RENDER}: the servers need the addresses that "
            "Kubernetes gives their Services, and each step of an update waits for a check in the cluster. Remove "
            f"{RENDER}, or give the component another provider. To deploy from Git, run pulumi up in a pipeline, or "
            "use Pulumi's Kubernetes operator"
        )
    if facts.update.creates:
        if problem := name_problem(naming.name):
            raise pulumi.RunError(problem)
        settings.check_new_cluster()
    signed_names = [*server_dns_names(naming, settings), *client_dns_names(naming, settings)]
    if settings.signs_for_ingress:
        signed_names.append(settings.ingress_host)
    problems = [
        *refused_configs(naming, settings, added.agent_config),
        *unknown_services(naming, settings, added.services),
        *unusable_names(naming, settings),
        *unusable_cas(settings, signed_names, facts.now),
        *added.problems,
    ]
    if problems := about_known(settings, problems):
        raise SettingsError(problems)


def _check_location(facts: Facts) -> None:
    """Raise RunError if this is another Kubernetes. A cluster that was never healthy may move to an empty one."""
    if facts.found is Found.OTHER:
        raise pulumi.RunError(another_cluster(facts.naming))
    if facts.found is Found.NOTHING and facts.update.healthy:
        raise pulumi.RunError(another_kubernetes(facts.naming))


def _check_live_objects(settings: CoreSettings, update: Update, moves: Sequence[Move], facts: Facts) -> list[str]:
    """Raise RunError if servers would stop and stay down. Return warnings.

    The servers' guard looks again before any restart, but by then the agents' ConfigMap may have been replaced.
    """
    naming = facts.naming
    servers = by_name(facts.objects, "StatefulSet").get(naming.name)
    found = [each.text for find in (deleted_storage, detached_pods) if servers for each in find(servers, facts.objects)]
    restarts = update.last.restarts_servers(settings) or any(move.config_map == naming.addresses for move in moves)
    must_be_complete = restarts and not settings.allow_degraded
    if found and must_be_complete:
        raise pulumi.RunError("\n".join(blocked(found)))
    replicas, declared = (servers["spec"]["replicas"], declared_replicas(servers)) if servers else (0, 0)
    if replicas < declared and must_be_complete:
        raise pulumi.RunError(scaled_by_hand(naming, replicas, declared))
    if replicas != declared:
        found.append(scaled_by_hand(naming, replicas, declared))
    return [*found, *described_moves(moves)]


def _notes(declared: CoreSettings, settings: CoreSettings, facts: Facts) -> Iterator[str]:
    """Yield what the update could not check, and what it does that the settings and the diff do not show."""
    unanswered = {asked.subject: each for asked, each in facts.answers.items() if isinstance(each, KubectlError)}
    if unanswered and facts.connected:
        yield not_checked(unanswered)
    yield from described_unknown(settings, facts.update.last)
    if facts.local_images:
        yield f"The stack uses the images of the local Kubernetes: {', '.join(facts.local_images.values())}"
    if not declared.names_storage:
        yield described_storage(settings)
    if settings.production and settings.storage_class and (deletable := deletable_volumes(facts.objects)):
        yield described_retention(deletable)


def _warnings(settings: CoreSettings, update: Update, given: Mapping[int, GivenCa], facts: Facts) -> Iterator[str]:
    """Yield what is allowed, but probably not meant."""
    if not update.creates:
        yield from (f"{PROJECT}:{each.key}{each.path}: {each.reason}" for each in settings.doubtful())
    if settings.production and "image" not in settings.secrets and (warning := unmaintained_warning(settings.image)):
        yield warning
    # The earliest format of the state has no image.
    if "image" not in settings.model_fields_set and update.healthy and update.confirmed.image != settings.image:
        yield (
            f"Consul is upgraded to the default, {settings.image}. You can return to the old version only from a "
            "snapshot, so save one first: consul-cluster snapshot STACK FILE. To stay, set image to "
            f"{update.confirmed.image or LAST_1_22}"
        )
    yield from expiring_cas(given, facts.now + timedelta(hours=settings.certificate_renewal_hours))
    if settings.allow_degraded:
        yield "allowDegraded is true: servers may restart although others are missing"
    if update.starts_over:
        yield f"The cluster was never healthy, and starts over: attempt {update.attempt}"
    yield from unequal_limits(facts.naming, settings)
    yield from initial_ca_options(settings)
