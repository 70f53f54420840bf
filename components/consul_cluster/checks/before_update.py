"""What is refused before the first resource is registered: a provider, a name, settings, or a change."""

from collections.abc import Mapping, Sequence
from datetime import datetime

import pulumi

from consul_cluster.basics.naming import Naming, name_problem
from consul_cluster.changes.record import CA_KEY
from consul_cluster.changes.refused_changes import refused_changes
from consul_cluster.changes.update import Update
from consul_cluster.checks.live_cluster import LiveCluster
from consul_cluster.consul.merged_config import refused_configs
from consul_cluster.consul.outside_agents import unusable_names
from consul_cluster.contribution import Contribution
from consul_cluster.engine.output_values import result_of
from consul_cluster.engine.provider_config import RENDER, provider_renders
from consul_cluster.kubernetes.platform_checks import platform_problems
from consul_cluster.network.services import unknown_services
from consul_cluster.settings import CoreSettings, SettingsError
from consul_cluster.settings.generations import generation_name
from consul_cluster.trust.dns_names import client_dns_names, server_dns_names
from consul_cluster.trust.fingerprint import fingerprint
from consul_cluster.trust.given_ca import GivenCa, unusable_cas


def check_declaration(
    naming: Naming, settings: CoreSettings, update: Update, added: Contribution, now: datetime
) -> None:
    """Raise RunError if the cluster cannot have its name or a setting."""
    if update.creates and (problem := name_problem(naming.name)):
        raise pulumi.RunError(problem)
    if update.creates:
        settings.check_new_cluster()
    if problems := [
        *refused_configs(naming, settings, added.agent_config),
        *unknown_services(naming, settings, added.services),
        *unusable_names(naming, settings),
        *unusable_cas(settings, _signed_names(naming, settings), now),
        *added.problems,
    ]:
        raise SettingsError(problems)


def check_provider(opts: pulumi.ResourceOptions) -> None:
    """Raise RunError if the Kubernetes provider of a component with these options only writes files."""
    if result_of(provider_renders(opts)):
        raise pulumi.RunError(
            f"A ConsulCluster cannot use a Kubernetes provider with {RENDER}: the servers need the addresses that "
            "Kubernetes gives their Services, and each step of an update waits for a check in the cluster. Remove "
            f"{RENDER}, or give the component another provider. To deploy from Git, run pulumi up in a pipeline, or "
            "use Pulumi's Kubernetes operator"
        )


def check_changes(settings: CoreSettings, update: Update, given: Mapping[int, GivenCa]) -> None:
    """Raise RunError if the running cluster would not survive a change. `given` are the user's own CAs."""
    fingerprints = {generation_name(CA_KEY, generation): fingerprint(ca.identity) for generation, ca in given.items()}
    if refused := refused_changes(settings, update, fingerprints):
        raise pulumi.RunError("\n".join(refused))


def check_live_cluster(settings: CoreSettings, update: Update, live: LiveCluster, *, depends: bool) -> list[str]:
    """Raise RunError if Kubernetes lacks what this update needs, or if what runs there would not survive it.

    If the component `depends` on other resources, they may create what Kubernetes lacks. Then return it as warnings.
    """
    lacking = [*platform_problems(settings, update, live.platform)]
    if problems := [*live.problems, *(() if depends else lacking)]:
        raise SettingsError(problems)
    return [f"Unless a resource in depends_on changes this, {problem}" for problem in lacking]


def _signed_names(naming: Naming, settings: CoreSettings) -> Sequence[str]:
    """Return the DNS names for which the cluster's CA signs certificates."""
    names = [*server_dns_names(naming, settings), *client_dns_names(naming, settings)]
    return [*names, settings.ingress_host] if settings.ingress_enabled and not settings.ingress_tls_secret else names
