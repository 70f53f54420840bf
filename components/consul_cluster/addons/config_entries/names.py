"""The kinds of config entries, and their keys in the spellings that Consul accepts. Pure."""

from collections.abc import Mapping
from typing import Any, cast

from consul_cluster.addons.syncs.program.text import letters

INTENTIONS = "service-intentions"
PROXY_DEFAULTS = "proxy-defaults"
RESOLVER = "service-resolver"
EXPORTS = "exported-services"
CERTIFICATE = "file-system-certificate"
ANY_SERVICE = "*"

SERVICE_KINDS = ("service-defaults", RESOLVER, "service-splitter", "service-router")
"""The kinds of config entries that describe the service of their name."""

KINDS = (
    *("mesh", PROXY_DEFAULTS, "jwt-provider", *SERVICE_KINDS, INTENTIONS),
    *("ingress-gateway", "terminating-gateway", CERTIFICATE, "api-gateway", "http-route", "tcp-route", EXPORTS),
)
"""The kinds of config entries that a stack may have. An entry can depend on the kinds before its own."""

ONLY_NAMES = {"mesh": "mesh", PROXY_DEFAULTS: "global", EXPORTS: "default"}
"""The name of each kind that has only one entry."""


def key_in(stanza: Mapping[str, Any], key: str) -> str:
    """Return a key such as AccessLogs as a stanza spells it, perhaps access_logs. Consul accepts both."""
    return next((each for each in stanza if letters(each) == letters(key)), key)


def value_in(stanza: object, key: str) -> Any:
    """Return the value of a key in any spelling; None if there is none, or if the stanza is no map."""
    if not isinstance(stanza, dict):
        return None
    values = cast("dict[str, Any]", stanza)
    return values.get(key_in(values, key))


def list_in(stanza: object, key: str) -> list[Any]:
    """Return the list at a key in any spelling; an empty one if the key has no list."""
    value = value_in(stanza, key)
    return cast("list[Any]", value) if isinstance(value, list) else []
