"""What restricts the callers of a gateway. A listener is printed only if it keeps all of it."""

import re
from collections.abc import Iterable, Iterator, Sequence

from consul_cluster.addons.config_entries.names import ANY_SERVICE, INTENTIONS
from consul_cluster.cli.convert.custom_resources import Rule, services_of
from consul_cluster.cli.convert.documents import Document
from consul_cluster.cli.convert.inventory import Inventory
from consul_cluster.cli.convert.trees import Tree, at, leaves, list_at, map_at, text_at

_HARMLESS_FILTERS = ("RouteRetryFilter", "RouteTimeoutFilter")
_PRIVATE = re.compile("internal|private|source-ranges|security-groups|acl|allowed", re.IGNORECASE)

Attached = dict[Document, dict[Document, list[Tree]]]
"""For each object, the objects that refer to it, with their references."""


def listener_guards(gateway: Document, listener: Tree, routes: list[Document], policies: Attached) -> Iterator[str]:
    """Yield the policies and filters of a listener and its routes, and the parts of its TLS that the setting lacks."""
    for policy, targets in policies.get(gateway, {}).items():
        if any(at(each, "sectionName") in (None, "", at(listener, "name")) for each in targets):
            yield f"{policy.kind}/{policy.name}"
    tls = map_at(listener, "tls")
    yield from (f"tls.{key}" for key in tls if tls[key] and key not in ("mode", "certificateRefs"))
    if text_at(listener, "protocol") == "HTTPS" and not list_at(tls, "certificateRefs"):
        yield "HTTPS without certificateRefs"
    for route in routes:
        yield from (f"{policy.kind}/{policy.name}" for policy in policies.get(route, ()))
        for index, rule in enumerate(list_at(route.data, "spec", "rules")):
            kinds = (kind for keys, kind in leaves(rule, in_lists=True) if keys[-2:] == ("extensionRef", "kind"))
            yield from (f"the {kind} of {route.kind}/{route.name}" for kind in kinds if kind not in _HARMLESS_FILTERS)
            # A shorter prefix would serve the rule's path.
            if not list_at(rule, "backendRefs"):
                yield f"the rule {index} of {route.kind}/{route.name}, which has no Service"


def network_guards(gateway: Document, inventory: Inventory) -> Iterator[str]:
    """Yield what may keep a Gateway's Service from the internet."""
    spec = map_at(gateway.data, "spec")
    annotations = map_at(gateway.data, "metadata", "annotations") | map_at(spec, "infrastructure", "annotations")
    for key, value in annotations.items():
        if "consul.hashicorp.com/" not in key and _PRIVATE.search(f"{key}={text_at(value)}"):
            yield key
    yield from (f"spec.{key}" for key in ("addresses", "tls") if spec.get(key))
    for policy in (each for each in inventory.objects if each.kind == "NetworkPolicy"):
        selected = {text_at(value) for value in map_at(policy.data, "spec", "podSelector", "matchLabels").values()}
        limits_callers = any(at(rule, "from") for rule in list_at(policy.data, "spec", "ingress"))
        if policy.namespace == gateway.namespace and selected & {gateway.name, "api-gateway"} and limits_callers:
            yield f"{policy.kind}/{policy.name}"


class ServiceGuards:
    """The custom resources that restrict calls to a service: intentions, and extensions of Envoy such as ext-authz."""

    def __init__(self, resources: Iterable[Document], rules: Sequence[Rule]) -> None:
        self._entries = {rule.document: rule.entry for rule in rules}
        self._resources: dict[str, list[Document]] = {}
        self._targets: dict[str, set[str]] = {}
        for each in resources:
            if each.kind == "ServiceIntentions":
                self._resources.setdefault(text_at(each.data, "spec", "destination", "name"), []).append(each)
            elif at(each.data, "spec", "envoyExtensions"):
                self._resources.setdefault(ANY_SERVICE if each.kind == "ProxyDefaults" else each.name, []).append(each)
        for _, entry in rules:
            self._targets.setdefault(text_at(entry, "Name"), set()).update(services_of(entry))

    def reached(self, services: Iterable[str]) -> list[str]:
        """Return services, and those to which their routers, splitters and resolvers lead."""
        found = [*dict.fromkeys(services)]
        seen = {*found}
        # The loop also visits the services that it appends.
        for name in found:
            new = sorted(self._targets.get(name, set()) - seen)
            found += new
            seen.update(new)
        return found

    def entries(self, service: str, caller: str) -> list[Tree]:
        """Return the config entries without which a caller could do more with a service."""
        entries = (self._entries.get(each, {}) for each in self._of(service))
        return [each for each in entries if each.get("EnvoyExtensions") or _restricts(_source(each, caller))]

    def lost(self, service: str) -> Iterator[str]:
        """Yield the custom resources whose restrictions would not hold for a gateway that calls a service."""
        intentions = 0
        for resource in self._of(service):
            entry, name = self._entries.get(resource), f"{resource.kind}/{resource.name}"
            if entry is None:
                yield f"{name}, which is left out"
            elif any("JWT" in keys for keys, _ in leaves(entry, in_lists=True)):
                yield f"the JWT of {name}"
            elif (entry["Kind"], entry["Name"]) == (INTENTIONS, service) and (intentions := intentions + 1) > 1:
                yield f"two ServiceIntentions for {service}"

    def _of(self, service: str) -> list[Document]:
        return [*self._resources.get(service, ()), *self._resources.get(ANY_SERVICE, ())]


def _source(entry: Tree, caller: str) -> Tree:
    """Return the source of an intention that applies to a local caller; empty if there is none."""
    sources = {text_at(each, "Name"): map_at(each) for each in list_at(entry, "Sources") if not text_at(each, "Peer")}
    return sources.get(caller) or sources.get(ANY_SERVICE) or {}


def _restricts(source: Tree) -> bool:
    return bool(source) and text_at(source, "Action") != "allow"
