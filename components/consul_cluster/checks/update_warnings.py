"""What an update warns about: settings that are allowed, but probably not meant."""

from collections.abc import Iterator, Mapping
from datetime import datetime, timedelta

import pulumi

from consul_cluster.basics.consul_versions import unmaintained_warning
from consul_cluster.basics.identity import PROJECT
from consul_cluster.basics.naming import Naming
from consul_cluster.changes.update import Update
from consul_cluster.consul.merged_config import unequal_limits
from consul_cluster.engine.output_values import result_of
from consul_cluster.engine.provider_config import provider_without_upsert
from consul_cluster.settings import CoreSettings
from consul_cluster.trust.given_ca import GivenCa, expiring_cas


def warnings(
    naming: Naming, settings: CoreSettings, update: Update, given: Mapping[int, GivenCa], now: datetime
) -> Iterator[str]:
    """Yield the warnings of an update."""
    if not update.creates:
        yield from (f"{PROJECT}:{each.key}{each.path}: {each.reason}" for each in settings.doubtful())
    if keys := settings.inherited_keys:
        yield (
            f"The project has another name than {PROJECT}, so pulumi config cannot remove or reset {', '.join(keys)}. "
            f"In the stack's settings file, replace the prefix {PROJECT}: with the project's name"
        )
    if settings.production and "image" not in settings.secrets and (warning := unmaintained_warning(settings.image)):
        yield warning
    yield from expiring_cas(given, now + timedelta(hours=settings.certificate_renewal_hours))
    if settings.allow_degraded:
        yield "allowDegraded is true: servers may restart although others are missing"
    if update.starts_over:
        yield f"The cluster was never healthy, and starts over: attempt {update.attempt}"
    yield from unequal_limits(naming, settings)


def provider_warnings(opts: pulumi.ResourceOptions) -> Iterator[str]:
    """Yield a warning if the Kubernetes provider of a component with these options takes over no object."""
    if version := result_of(provider_without_upsert(opts)):
        yield (
            f"pulumi-kubernetes {version} fails to create an object that exists. So pulumi up cannot continue an "
            "interrupted update, use an existing namespace for an add-on, or create a destroyed production stack "
            "again. Run pulumi config set kubernetes:upsertExistingObjects true; or, if the program has its own "
            "Provider, set its argument upsert_existing_objects"
        )
