"""Decide an update from the settings and the facts: its refusals, its warnings, and what it declares. Pure."""

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import replace

import pulumi

from consul_cluster.basics.kubectl import KubectlError, not_checked
from consul_cluster.engine.order import is_protected
from consul_cluster.resources.kubernetes.platform import GKE_HEALTH_CHECKS
from consul_cluster.resources.lock import LOCK_TYPE, NEW_LOCK
from consul_cluster.resources.trust.given_ca import readable_cas
from consul_cluster.settings import CoreSettings
from consul_cluster.state.stack_state import last_outputs
from consul_cluster.update.choices import described_storage, with_storage, without_local_ingress
from consul_cluster.update.finding import Finding
from consul_cluster.update.interrupted import reapplied
from consul_cluster.update.live.accessors import known_accessors
from consul_cluster.update.live.findings import (
    moved_agents,
    stuck_servers,
)
from consul_cluster.update.live.retention import deletable_volumes, described_retention
from consul_cluster.update.plan import Facts, Plan
from consul_cluster.update.rules import declaration, platform, running
from consul_cluster.update.this_update import update_of
from consul_cluster.update.unknown_settings import about_known, described_unknown

Rule = Callable[[Plan, Facts], Iterable[Finding]]

PRECONDITIONS: Sequence[Rule] = (
    running.known_format,
    running.location,
    declaration.provider,
    declaration.needed_settings,
)
"""If one of these finds anything, the other rules would judge wrong input, so they do not run."""

RULES: Sequence[Rule] = (
    declaration.new_cluster,
    declaration.configuration,
    declaration.own_cas,
    declaration.consul_version,
    running.earlier_attempts,
    running.changes,
    running.live_servers,
    platform.place_for_data,
    platform.offered,
    platform.lock,
    declaration.add_ons,
)


def decide(declared: CoreSettings, facts: Facts) -> Plan:
    """Return the plan. Raises RunError with all errors that the rules find."""
    plan = propose(declared, facts)
    findings = _apply(PRECONDITIONS, plan, facts) or about_known(declared, _apply(RULES, plan, facts))
    if refusals := [finding.text for finding in findings if finding.certain]:
        raise pulumi.RunError("\n".join(refusals))
    notes = about_known(declared, map(Finding, _notes(declared, plan, facts)))
    return replace(plan, warnings=[finding.text for finding in findings], notes=[note.text for note in notes])


def propose(declared: CoreSettings, facts: Facts) -> Plan:
    """Return what the update would declare if no rule refused it."""
    naming, offered = facts.naming, facts.platform
    settings = without_local_ingress(with_storage(declared, facts.update, offered), offered)
    moves = moved_agents(naming, facts.objects)
    # Compute the update again, now with the chosen volumes and the moved agents.
    update = update_of(
        naming.name,
        settings,
        facts.state,
        adopts=facts.update.adopts,
        connected=facts.connected,
        moved=bool(moves),
        protected=is_protected(facts.opts),
    )
    return Plan(
        naming=naming,
        settings=settings,
        update=update,
        added=facts.added,
        given_cas=readable_cas(settings),
        # The servers and tokens of an earlier attempt do not last.
        last_outputs={} if update.starts_over else last_outputs(facts.state, naming.name),
        accessors=known_accessors(naming, update.last.accessors, facts.objects),
        local_images=facts.local_images,
        moves=moves,
        interrupted=facts.interrupted,
        reapplied=reapplied(facts.state),
        has_stuck_servers=any(stuck_servers(naming.server_pods(settings.server_replicas), facts.objects)),
        # An update has waited for the resources whose outputs the settings have.
        depends=bool(facts.opts.depends_on or (facts.previews and declared.origin.resources)),
        locks=settings.lock_enabled and _can_lock(facts),
        on_gke=offered.has_gke_health_checks is True or GKE_HEALTH_CHECKS.resource_type in update.types,
    )


def _apply(rules: Sequence[Rule], plan: Plan, facts: Facts) -> list[Finding]:
    return [*dict.fromkeys(finding for rule in rules for finding in rule(plan, facts))]


def _can_lock(facts: Facts) -> bool:
    # Without a cluster, a preview shows what a new stack usually gets.
    is_usual = isinstance(facts.lock_obstacle, KubectlError) and not facts.connected and facts.update.creates
    return is_usual or not facts.lock_obstacle


def _notes(declared: CoreSettings, plan: Plan, facts: Facts) -> Iterator[str]:
    """Yield what the update could not check, and what it does that the settings and the diff do not show."""
    settings, update = plan.settings, plan.update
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
    if not settings.production:
        yield from platform.missing_lock(settings, facts)
    if plan.locks and LOCK_TYPE not in update.types and (update.healthy or not settings.create_namespace):
        yield NEW_LOCK
