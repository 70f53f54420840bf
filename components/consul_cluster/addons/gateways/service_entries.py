"""What config entries say about a service, whether they come from the settings or from Consul. Pure."""

import math
import re
from collections.abc import Iterable, Mapping
from typing import Any

from consul_cluster.addons.config_entries.names import ONLY_NAMES, PROXY_DEFAULTS, RESOLVER, list_in, value_in

DEFAULT_SECONDS = 15
"""Envoy's time-out of a request."""

_UNIT_SECONDS = {"ns": 1e-9, "us": 1e-6, "µs": 1e-6, "ms": 1e-3, "s": 1, "m": 60, "h": 3600}
_PART = rf"([0-9]+(?:\.[0-9]*)?|\.[0-9]+)({'|'.join(_UNIT_SECONDS)})"


def seconds_of(timeout: object) -> float:
    """Return the seconds of a time-out such as 1h30m, or in nanoseconds. Return 0 for any other value.

    A negative time-out is infinite, as in Consul.
    """
    text = f"{timeout:.0f}ns" if isinstance(timeout, int | float) else str(timeout)
    if not re.fullmatch(f"[-+]?({_PART})+", text):
        return 0
    seconds = sum(float(number) * _UNIT_SECONDS[unit] for number, unit in re.findall(_PART, text))
    return math.inf if seconds and text.startswith("-") else seconds


def as_timeout(seconds: float) -> str:
    """Return a time-out as Consul reads it."""
    return "-1s" if seconds == math.inf else f"{max(1, round(seconds * 1000))}ms"


def in_words(seconds: float) -> str:
    """Return a time-out for a message."""
    return "unlimited" if seconds == math.inf else f"{seconds:g} s"


class ServiceEntries:
    """Config entries, in any spelling that Consul accepts. A value that they do not set is 0, or an empty string."""

    def __init__(self, entries: Iterable[Mapping[str, Any]]) -> None:
        """Index entries, which have the keys Kind and Name."""
        self._entries = {(entry["Kind"], entry["Name"]): entry for entry in entries}

    def _value(self, kind: str, name: str, key: str) -> Any:
        return value_in(self._entries.get((kind, name)), key)

    def _default(self, service: str, key: str) -> Any:
        common = self._value(PROXY_DEFAULTS, ONLY_NAMES[PROXY_DEFAULTS], "Config")
        return self._value("service-defaults", service, key) or value_in(common, key)

    def protocol(self, service: str) -> str:
        """Return a service's protocol."""
        return str(self._default(service, "Protocol") or "").lower()

    def local_timeout(self, service: str) -> float:
        """Return the seconds after which a service's own Envoy ends a request."""
        milliseconds = self._default(service, "LocalRequestTimeoutMs")
        return math.inf if milliseconds in (0, "0") else seconds_of(f"{milliseconds}ms")

    def resolver_timeout(self, service: str) -> float:
        """Return the time-out of a service's resolver, in seconds."""
        return seconds_of(self._value(RESOLVER, service, "RequestTimeout"))

    def timeout(self, service: str) -> float:
        """Return the longest time-out that callers in the mesh have for a service, or else that of its own Envoy."""
        service = str(value_in(self._value(RESOLVER, service, "Redirect"), "Service") or service)
        routes = list_in(self._entries.get(("service-router", service)), "Routes")
        routed = (seconds_of(value_in(value_in(route, "Destination"), "RequestTimeout")) for route in routes)
        own = self.resolver_timeout(service)
        # A route may be for a few quick requests, so it only raises the time-out.
        return max([own, *(each for each in routed if each > (own or DEFAULT_SECONDS))]) or self.local_timeout(service)

    def has_router(self, service: str) -> bool:
        """Return whether a service has a service-router."""
        return ("service-router", service) in self._entries

    def needs_splitter(self, service: str) -> bool:
        """Return whether an API gateway would answer 503 for a service.

        Behind a router, Consul finds a resolver that leads elsewhere only through a splitter: targetForResolverNode in
        agent/consul/discoverychain/gateway.go.
        """
        leads_elsewhere = any(self._value(RESOLVER, service, key) for key in ("DefaultSubset", "Redirect"))
        return self.has_router(service) and leads_elsewhere and ("service-splitter", service) not in self._entries
