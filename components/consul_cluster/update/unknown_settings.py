"""What a preview does with the settings whose values it does not know. Pure."""

from collections.abc import Iterable, Iterator
from typing import Any, TypeVar

from consul_cluster.settings import CoreSettings, Problem
from consul_cluster.settings.placeholders import PLACEHOLDER, needed
from consul_cluster.state.record import Record, recorded_settings
from consul_cluster.update.finding import Finding

S = TypeVar("S", bound=CoreSettings)


def assumed_values(settings: CoreSettings, last: Record) -> dict[str, Any]:
    """Return the last values of the unknown settings whose change may be refused. A placeholder would be a change."""
    comparable = settings.origin.unknown and recorded_settings(settings).keys() & last.values.keys()
    return {key: last.values[key] for key in settings.origin.unknown if key in comparable}


def with_last_values(settings: S, last: Record) -> S:
    """Return the settings with the assumed values. One that was a secret stays one."""
    return settings.with_values(assumed_values(settings, last), last.secret_keys)


def needed_values(settings: CoreSettings, last: Record) -> list[Problem]:
    """Return the unknown settings without a placeholder. With their defaults, a preview could show false deletions."""
    return [needed(key) for key in _defaulted(settings, last)] if last.values else []


def about_known(settings: CoreSettings, findings: Iterable[Finding]) -> list[Finding]:
    """Return the findings, except those about a placeholder."""
    unknown = settings.origin.unknown
    return [
        each for each in findings if not (unknown and PLACEHOLDER.search(each.text)) and each.setting not in unknown
    ]


def described_unknown(settings: CoreSettings, last: Record) -> Iterator[str]:
    """Yield what the preview could not check, and what it shows instead."""
    if not (unknown := settings.origin.unknown):
        return
    instead = {"their last values": [*assumed_values(settings, last)], "their defaults": _defaulted(settings, last)}
    shown = "".join(f" For {', '.join(keys)}, it shows {values}." for values, keys in instead.items() if keys)
    yield f"Not checked: {', '.join(unknown)}. This preview does not know their values; the update checks them.{shown}"


def _defaulted(settings: CoreSettings, last: Record) -> list[str]:
    assumed = assumed_values(settings, last)
    return [
        key for key, has_placeholder in settings.origin.unknown.items() if not has_placeholder and key not in assumed
    ]
