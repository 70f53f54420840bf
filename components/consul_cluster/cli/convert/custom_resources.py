"""Consul's config entries for the chart's custom resources."""

import re
from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

from pydantic.alias_generators import to_snake

from consul_cluster.addons.config_entries.names import INTENTIONS, KINDS
from consul_cluster.addons.syncs.program.teams.checks import ignored_options
from consul_cluster.cli.convert.documents import Document
from consul_cluster.cli.convert.outcomes import Note
from consul_cluster.cli.convert.plain_secrets import secrets_in
from consul_cluster.cli.convert.trees import Keys, Tree, at, leaves, list_at, map_at, text_at

_PEERS = "set peers with their exports, and run consul-cluster peer (docs/how-to/addons/peering.md)"
_NO_LOGIN = "gateways check no login: check it in the service or its intentions, or keep the chart for this gateway"
_NO_KIND = "the stack has no such kind: do without it, or keep the chart for it (docs/how-to/addons/official-chart.md)"
_BY_HAND = {
    **dict.fromkeys(("ExportedServices", "PeeringAcceptor", "PeeringDialer"), _PEERS),
    **dict.fromkeys(("GatewayPolicy", "RouteAuthFilter"), _NO_LOGIN),
    "IngressGateway": "API gateways replace it: write its listeners in apiGateways (docs/how-to/addons/gateways.md)",
    "TerminatingGateway": "set externalServices and terminatingGateway (docs/how-to/addons/gateways.md)",
    "Registration": "services outside Kubernetes are a setting: set externalServices (docs/how-to/addons/services.md)",
    "JWTProvider": "write a jwt-provider with its keys in configEntries (docs/how-to/addons/intentions.md)",
}

# Consul refuses other keys: api/config_entry*.go in its source. A custom resource differs only in their letter case.
_SPELLINGS = """
    AccessLogs Action Add Addresses Arguments BalanceInboundConnections BaseEjectionTime CaseInsensitive ChoiceCount
    CipherSuites Config ConnectTimeout ConnectTimeoutMs Contains CookieConfig DefaultSubset Defaults Description
    Destination DisableListenerLogs Enabled EnforcingConsecutive5xx EnvoyClusterJSON EnvoyExtensions EnvoyListenerJSON
    Exact ExternalSNI Failover Field FieldValue Filter HTTP HashPolicies Header HeadersWithUnderscoresAction IdleTimeout
    IgnoreCase Incoming InsecureDisablePathNormalization Interval Invert JSONFormat JWT LeastRequestConfig Limits
    LoadBalancer LocalConnectTimeoutMs LocalRequestTimeoutMs Match MaxConcurrentRequests MaxConnections
    MaxEjectionPercent MaxFailures MaxInboundConnections MaxPendingRequests MaximumRingSize MergeSlashes Methods
    MinimumRingSize Name NumRetries OnlyPassing Outgoing Overrides PassiveHealthCheck Path PathExact PathPrefix
    PathRegex PathWithEscapedSlashesAction Peer Permissions Policy Port Prefix PrefixRewrite Present Protocol Providers
    QueryParam Redirect Regex Remove RequestHeaders RequestNormalization RequestTimeout Required ResponseHeaders RetryOn
    RetryOnConnectFailure RetryOnStatusCodes RingHashConfig Routes SanitizeXForwardedClientCert Service ServiceSubset
    Session Set SourceIP Sources Splits Subsets Suffix TLS TLSMaxVersion TLSMinVersion TTL Targets Terminal TextFormat
    Type UpstreamConfig ValidateClusters Value VerifyClaims Weight
"""
_KEYS = {key.lower(): key for key in _SPELLINGS.split()}

# Maps whose keys the user chooses: at every depth, or at the first.
_VERBATIM = ("config", "arguments", "add", "set")
_BY_NAME = ("subsets", "failover")

# An entry is carried over without these keys.
_NO_OPTIONS = "the transparent proxy has no options: check the pods (docs/how-to/addons/transparent-proxy.md)"
_BY_ANNOTATION = "pods open ports by an annotation: see docs/how-to/addons/ports.md"
_OF_PEERS = "only peers need this key: if you have any, set peers (docs/how-to/addons/peering.md)"
_OMITTED = {
    "namespace": "Consul has one namespace here: check that the service's name is unique",
    **dict.fromkeys(("mode", "transparentProxy"), _NO_OPTIONS),
    **dict.fromkeys(("expose", "mutualTLSMode", "allowEnablingPermissiveMutualTLS"), _BY_ANNOTATION),
    **dict.fromkeys(("meshGateway", "peering"), _OF_PEERS),
    **dict.fromkeys(("rateLimits", "prioritizeByLocality", "failoverPolicy"), "it needs Consul Enterprise: remove it"),
}

# The omitted options that `ignored_options` judges.
_CHECKED = re.compile(r"mode|mutualTLSMode|expose\.checks|transparentProxy\.(dialedDirectly|outboundListenerPort)")


class Rule(NamedTuple):
    """A config entry, and the custom resource from which it comes."""

    document: Document
    entry: Tree


class _UnknownKeyError(Exception):
    """Without the key, a rule could allow more requests, or route them elsewhere. The argument is its path."""


def convert_resource(document: Document, gateways: Mapping[str, str]) -> Iterator[Rule | Note]:
    """Yield the config entry for a custom resource. `gateways` has the new name of each gateway's service."""
    kind, source = to_snake(document.kind).replace("_", "-"), document.source
    if document.kind == "GatewayClassConfig":
        text = "gateways have no class: set gatewayPods and serviceMetadata (docs/how-to/addons/gateways.md)"
        yield from (Note(source, f"spec.{key}", text) for key in map_at(document.data, "spec") if key != "serviceType")
        yield Note(source, "spec.serviceType", "applied only to Gateways that you pass with their class", False)
        return
    if document.kind in _BY_HAND or kind not in KINDS[: KINDS.index(INTENTIONS) + 1]:
        yield Note(source, "", _BY_HAND.get(document.kind, _NO_KIND))
        return
    for path, _ in secrets_in({"spec": document.data.get("spec")}):
        yield Note(source, path, "left out, because rules are stored in plain text: remove the secret")
        return
    omitted: list[Keys] = []
    try:
        body = _translated(map_at(document.data, "spec"), ("spec",), omitted)
    except _UnknownKeyError as error:
        cause = "WAN federation is not supported" if "datacenter" in str(error) else "a key is not supported"
        yield Note(source, str(error), f"the rule is left out, because {cause}: correct or remove this key")
        return
    for keys in omitted:
        yield from _omission_notes(document, keys)
    for key in ("labels", "annotations"):
        if map_at(document.data, "metadata", key):
            yield Note(source, f"metadata.{key}", "a rule has no labels or annotations", needs_action=False)
    name = text_at(body.pop("Destination", None), "Name") if kind == INTENTIONS else document.name
    for caller in list_at(body, "Sources"):
        if text_at(caller, "Name") in gateways and not text_at(caller, "Peer"):
            caller["Name"] = gateways[text_at(caller, "Name")]
    if any("JWT" in keys for keys, _ in leaves(body, in_lists=True)):
        yield Note(source, "", "JWT needs a jwt-provider in configEntries (docs/how-to/addons/intentions.md)")
    yield Rule(document, {"Kind": kind, "Name": name, **body})


def _omission_notes(document: Document, keys: Keys) -> Iterator[Note]:
    """Yield why a key is not in the entry. Only a value that asks for something needs action."""
    source, path, option = document.source, ".".join(keys), {keys[-1]: at(document.data, *keys)}
    ignored = [*ignored_options(option)]
    yield from (Note(source, path, f"left out, because {text}") for text in ignored)
    if any(value not in (False, []) and not _CHECKED.fullmatch(".".join(each)) for each, value in leaves(option)):
        yield Note(source, path, _OMITTED[keys[-1]])
    elif not ignored:
        yield Note(source, path, "left out, because the key changes nothing here", needs_action=False)


def services_of(entry: Tree) -> set[str]:
    """Return an entry's own service, and those to which it leads."""
    targets = (text_at(value) for keys, value in leaves(entry, in_lists=True) if keys[-1] == "Service")
    return {text_at(entry, "Name"), *filter(None, targets)}


def _translated(value: Any, keys: Keys, omitted: list[Keys]) -> Any:
    """Return a value with Consul's keys, and add the omitted ones to the list. Raises _UnknownKeyError."""
    if list_at(value):
        return [_translated(each, (*keys, str(index)), omitted) for index, each in enumerate(value)]
    if not map_at(value):
        return value
    if len(keys) == 2 and keys[1] in _BY_NAME:
        return {name: _translated(each, (*keys, name), omitted) for name, each in value.items()}
    result: Tree = {}
    for key, each in map_at(value).items():
        if each is None or (key in ("namespace", "partition") and each == "default") or (key in _OMITTED and not each):
            continue
        # Without its namespace, "*" would stand for more services.
        if key in _OMITTED and not (key == "namespace" and each != "*" and text_at(value, "name") == "*"):
            omitted.append((*keys, key))
        elif key.lower() in _KEYS:
            result[_KEYS[key.lower()]] = each if key in _VERBATIM else _translated(each, (*keys, key), omitted)
        else:
            raise _UnknownKeyError(".".join((*keys, key)))
    return result
