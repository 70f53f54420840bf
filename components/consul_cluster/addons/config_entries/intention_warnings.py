"""Warn of services in intentions that no setting and no annotation knows: probably typing errors. Pure.

They are not refused: an intention may come before its application, and tokens of others can register any service.
"""

from collections.abc import Collection, Iterator
from difflib import get_close_matches
from functools import partial

from pydantic.alias_generators import to_camel

from consul_cluster.addons.catalog.annotated_services import annotation_inquiry
from consul_cluster.addons.config_entries.names import SERVICE_KINDS
from consul_cluster.addons.config_entries.stack_entries import Mention, listed_services, mentions
from consul_cluster.all_settings import Settings
from consul_cluster.basics.identity import PROJECT
from consul_cluster.basics.kubectl import KubectlError
from consul_cluster.resources.contribution import Inquiry

# More would hide the rest of the preview.
_MOST_WARNINGS = 10


def intention_inquiry(settings: Settings) -> Inquiry:
    """Return the search for the services that only an annotation could know."""
    return annotation_inquiry(settings, {*unknown_mentions(settings, ())}, partial(unknown_service_warnings, settings))


def unknown_service_warnings(settings: Settings, annotated: Collection[str] | KubectlError) -> list[str]:
    """Return the warnings. `annotated` are the services that Kubernetes knows, or why it did not answer."""
    if isinstance(annotated, KubectlError):
        return [unchecked_warning(settings, str(annotated))] if unknown_mentions(settings, ()) else []
    return [*service_warnings(settings, annotated)]


def unknown_mentions(settings: Settings, annotated: Collection[str]) -> dict[str, Mention]:
    """Return the first mention of each service that is not known. Leave out settings that are secrets."""
    known, secrets = _known(settings, annotated), settings.secrets
    # A token for all services says nothing about a name.
    prefixes = tuple(
        prefix
        for token in settings.access_tokens.values()
        for resource, prefix, level in token.rules
        if (resource, level) == ("service", "write") and prefix
    )
    unknown: dict[str, Mention] = {}
    for each in mentions(settings):
        if each.service not in known and not each.service.startswith(prefixes) and to_camel(each.field) not in secrets:
            unknown.setdefault(each.service, each)
    return unknown


def service_warnings(settings: Settings, annotated: Collection[str]) -> Iterator[str]:
    """Yield a warning for each service that neither the settings nor the annotations know."""
    unknown = [*unknown_mentions(settings, annotated).values()]
    where, remedy = "no setting", "add it to serviceLogins or serviceTokens"
    if settings.login_namespaces:
        where, remedy = "no setting and no annotated pod in clientNamespaces", "deploy it, or list it in serviceLogins"
    for service, field, path in unknown[:_MOST_WARNINGS]:
        likely = _likely(service, settings, annotated)
        advice = f"Did you mean {likely}? Otherwise, {remedy}" if likely else f"Correct the name, or {remedy}"
        yield f"{PROJECT}:{to_camel(field)}{path}: {where} knows the service {service}. {advice}"
    if more := unknown[_MOST_WARNINGS:]:
        yield f"{PROJECT}: {len(more)} more services in intentions are unknown"


def unchecked_warning(settings: Settings, reason: str) -> str:
    """Return one warning for all services that only an annotation could know."""
    unknown = [*unknown_mentions(settings, ())]
    names = [
        f"{service} (did you mean {likely}?)" if (likely := _likely(service, settings, ())) else service
        for service in unknown[:_MOST_WARNINGS]
    ]
    more = f" and {len(unknown) - len(names)} more" if len(unknown) > len(names) else ""
    return (
        f"{PROJECT}: no setting knows these services in intentions: {', '.join(names)}{more}. "
        f"The annotations of pods were not checked: {reason}"
    )


def _known(settings: Settings, annotated: Collection[str]) -> set[str]:
    described = {entry["Name"] for entry in settings.config_entries if entry["Kind"] in SERVICE_KINDS}
    return {*listed_services(settings), *described, *annotated}


def _likely(service: str, settings: Settings, annotated: Collection[str]) -> str:
    """Return the known service with the most similar name, or an empty string."""
    hidden = {"serviceTokens", "serviceLogins", "configEntries"} & {*settings.secrets}
    # Two of three letters: `wbe` is near `web`.
    return "".join(get_close_matches(service, annotated if hidden else _known(settings, annotated), n=1, cutoff=0.6))
