"""The keys of proxy-defaults that belong in Envoy's bootstrap, which Consul does not write here. Pure.

https://developer.hashicorp.com/consul/docs/reference/proxy/envoy#bootstrap-configuration
"""

import json
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, cast

from consul_cluster.settings.problems import NOT_SHOWN, Refusal

_METRICS = "Prometheus can scrape each Envoy instead: docs/how-to/addons/monitoring.md"
_OWN_BOOTSTRAP = "Only the keys for tracing change the bootstrap: docs/how-to/addons/tracing.md"

IGNORED_KEYS = {
    "envoy_bootstrap_json_tpl": _OWN_BOOTSTRAP,
    "envoy_dogstatsd_url": _METRICS,
    "envoy_extra_static_listeners_json": _OWN_BOOTSTRAP,
    "envoy_extra_stats_sinks_json": _METRICS,
    "envoy_prometheus_bind_addr": _METRICS,
    "envoy_stats_bind_addr": _METRICS,
    "envoy_stats_config_json": _METRICS,
    "envoy_stats_flush_interval": _METRICS,
    "envoy_stats_tags": _METRICS,
    "envoy_statsd_url": _METRICS,
    "envoy_telemetry_collector_bind_socket_dir": _METRICS,
}
"""The keys without an effect, each with what works. Source: command/connect/envoy/bootstrap_config.go."""

# The bootstrap is part of an admission policy's expression, which has at most 100,000 characters.
_MOST_CHARACTERS = 10_000


@dataclass(frozen=True)
class Tracing:
    """Envoy's stanza `tracing`, the clusters of the collectors, and the tracing of listeners. Each may be empty."""

    tracer: Mapping[str, Any]
    clusters: Sequence[Mapping[str, Any]]
    listeners: Mapping[str, Any]

    def __bool__(self) -> bool:
        """Return whether there is anything to add to a bootstrap."""
        return bool(self.tracer or self.clusters or self.listeners)

    @property
    def ports(self) -> list[int]:
        """Return the ports of the collectors."""
        return sorted({*_ports(self.clusters)})


def tracing_in(config: Mapping[str, Any]) -> Tracing:
    """Return the tracing in the `Config` of proxy-defaults. Raises Refusal if a key has no valid JSON."""
    return Tracing(
        _object(config, "envoy_tracing_json"),
        _objects(config, "envoy_extra_static_clusters_json"),
        _object(config, "envoy_listener_tracing_json"),
    )


def _object(config: Mapping[str, Any], key: str) -> Mapping[str, Any]:
    first, *others = _objects(config, key) or [dict[str, Any]()]
    if others:
        raise _refusal(key, "it has several JSON objects: write one")
    return first


def _objects(config: Mapping[str, Any], key: str) -> list[Mapping[str, Any]]:
    """Return the JSON objects in a string, which commas separate."""
    text = config.get(key) or ""
    if not isinstance(text, str) or len(text) > _MOST_CHARACTERS:
        raise _refusal(key, f"it must be a string of at most {_MOST_CHARACTERS} characters: write | and then the JSON")
    try:
        objects = json.loads(f"[{text}]")
    except json.JSONDecodeError as error:
        raise _refusal(key, f"its line {error.lineno} is not valid JSON: {error.msg}") from None
    except RecursionError:
        raise _refusal(key, "its JSON is nested too deeply") from None
    if not all(isinstance(each, dict) for each in objects):
        raise _refusal(key, "it must have JSON objects, without the brackets of a list")
    return objects


def _refusal(key: str, reason: str) -> Refusal:
    return Refusal(reason, path=f".Config.{key}", value=NOT_SHOWN)


def _ports(value: object) -> Iterator[int]:
    if isinstance(value, list):
        yield from (port for each in cast("list[object]", value) for port in _ports(each))
    for key, each in cast("dict[str, object]", value).items() if isinstance(value, dict) else ():
        is_port = key in ("port_value", "portValue") and str(each).isdecimal() and 0 < int(str(each)) < 2**16
        yield from [int(str(each))] if is_port else _ports(each)
