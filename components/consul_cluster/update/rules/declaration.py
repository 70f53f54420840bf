"""Rules for the settings, the name and the provider, whatever runs in Kubernetes. Pure."""

from collections.abc import Iterator
from datetime import timedelta

from consul_cluster.basics.consul_versions import LAST_1_22, unmaintained_warning
from consul_cluster.basics.naming import name_problem
from consul_cluster.engine.provider_config import RENDER
from consul_cluster.resources.consul.merged_config import initial_ca_options, refused_configs, unequal_limits
from consul_cluster.resources.consul.outside_agents import unusable_names
from consul_cluster.resources.network.services import unknown_services
from consul_cluster.resources.trust.dns_names import client_dns_names, server_dns_names
from consul_cluster.resources.trust.given_ca import expiring_cas, unusable_cas
from consul_cluster.settings import PROJECT, Problem
from consul_cluster.update.finding import Finding, errors, warnings
from consul_cluster.update.plan import Facts, Plan
from consul_cluster.update.unknown_settings import needed_values


def needed_settings(plan: Plan, facts: Facts) -> Iterator[Finding]:
    """Yield the settings whose values a preview needs, and does not know."""
    return errors(needed_values(plan.settings, facts.update.last))


def provider(_plan: Plan, facts: Facts) -> Iterator[Finding]:
    """Yield an error if the provider only writes files."""
    if facts.renders:
        yield Finding(
            f"A ConsulCluster cannot use a Kubernetes provider with {RENDER}: the servers need the addresses that "
            "Kubernetes gives their Services, and each step of an update waits for a check in the cluster. Remove "
            f"{RENDER}, or give the component another provider. To deploy from Git, run pulumi up in a pipeline, or "
            "use Pulumi's Kubernetes operator"
        )


def new_cluster(plan: Plan, _facts: Facts) -> Iterator[Finding]:
    """Yield the name and the values that only a running cluster may keep."""
    settings = plan.settings
    if plan.update.creates:
        yield from errors([*filter(None, [name_problem(plan.naming.name)]), *settings.unfit_for_new_cluster()])
    else:
        yield from warnings(f"{PROJECT}:{each.key}{each.path}: {each.reason}" for each in settings.doubtful())


def configuration(plan: Plan, _facts: Facts) -> Iterator[Finding]:
    """Yield what does not fit the agents' configuration, their Services or their names."""
    naming, settings, added = plan.naming, plan.settings, plan.added
    yield from errors(refused_configs(naming, settings, added.agent_config))
    yield from errors(unknown_services(naming, settings, added.services))
    yield from errors(unusable_names(naming, settings))
    yield from warnings([*unequal_limits(naming, settings), *initial_ca_options(settings)])


def own_cas(plan: Plan, facts: Facts) -> Iterator[Finding]:
    """Yield the user's CAs that cannot sign, or that expire soon."""
    naming, settings = plan.naming, plan.settings
    signed_names = [*server_dns_names(naming, settings), *client_dns_names(naming, settings)]
    if settings.signs_for_ingress:
        signed_names.append(settings.ingress_host)
    yield from errors(unusable_cas(settings, signed_names, facts.now))
    yield from warnings(expiring_cas(plan.given_cas, facts.now + timedelta(hours=settings.certificate_renewal_hours)))


def consul_version(plan: Plan, _facts: Facts) -> Iterator[Finding]:
    """Warn of a Consul without fixes, and of an upgrade that only a new default causes."""
    settings, update = plan.settings, plan.update
    if settings.production and "image" not in settings.secrets and (warning := unmaintained_warning(settings.image)):
        yield Finding(warning, certain=False)
    if "image" not in settings.model_fields_set and update.healthy and update.confirmed.image != settings.image:
        # Format 1 of the state has no image.
        yield Finding(
            f"Consul is upgraded to the default, {settings.image}. You can return to the old version only from a "
            "snapshot, so save one first: consul-cluster snapshot STACK FILE. To stay, set image to "
            f"{update.confirmed.image or LAST_1_22}",
            certain=False,
        )


def add_ons(plan: Plan, facts: Facts) -> Iterator[Finding]:
    """Yield what the add-ons have found in the settings, and in the answers to their questions."""
    added = plan.added
    judged = [found for each in added.inquiries for found in each.judge([*map(facts.answers.get, each.questions)])]
    yield from errors([*added.problems, *(found for found in judged if isinstance(found, Problem))])
    yield from warnings([*added.warnings, *(found for found in judged if isinstance(found, str))])
