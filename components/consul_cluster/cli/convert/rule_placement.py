"""Put each rule into a team's ConfigMap if docs/how-to/addons/team-rules.md allows it, or else into `configEntries`."""

import json
from collections.abc import Iterator, Mapping, Sequence
from itertools import product

from consul_cluster.addons.config_entries.names import ANY_SERVICE, INTENTIONS, PROXY_DEFAULTS, SERVICE_KINDS
from consul_cluster.addons.syncs.program.teams.checks import Team, belongs_to, value_problems
from consul_cluster.addons.team_rules.team_services import RULES_LABEL, TEAM_KINDS
from consul_cluster.cli.convert.chart_annotations import SERVICE_NAME
from consul_cluster.cli.convert.chart_pods import CHART, Mesh, MeshPod, target_ports
from consul_cluster.cli.convert.custom_resources import Rule, services_of
from consul_cluster.cli.convert.documents import Document
from consul_cluster.cli.convert.gateway_guards import ServiceGuards
from consul_cluster.cli.convert.inventory import pod_of
from consul_cluster.cli.convert.leftovers import hosts_in
from consul_cluster.cli.convert.outcomes import Carried, Manifest, Note, Outcome
from consul_cluster.cli.convert.trees import Tree, at, flag_at, list_at, merged, text_at
from consul_cluster.cli.convert.yaml_text import dump

ROUTING = SERVICE_KINDS[1:]
"""Resolvers, splitters and routers can define a service that has no pods."""

_PROTOCOL = f"{CHART}connect-service-protocol"
_ALLOW = "the chart without ACLs allows them, so write an intention that allows or denies them"


def place_rules(written: Sequence[Rule], mesh: Mesh, public: set[str]) -> Iterator[Outcome]:
    """Yield the ConfigMaps and the settings for the rules. `public` has the services behind API gateways."""
    last = {(rule.entry["Kind"], text_at(rule.entry, "Name")): rule for rule in written}
    rules = [*last.values()]
    for rule in written:
        if last[rule.entry["Kind"], text_at(rule.entry, "Name")].entry != rule.entry:
            yield Note(rule.document.source, "", "a later rule has the same kind and service, and wins: merge the two")
    for pod in mesh.joining:
        name, protocol = pod.names[0], text_at(pod.annotations, _PROTOCOL).lower()
        if protocol not in ("", _protocol(name, last)):
            yield Note(pod.document.source, _PROTOCOL, f"write a ServiceDefaults for {name} with protocol: {protocol}")
    of_stack = _with_dependencies([*_without_team(rules, mesh.pods)], rules, public)
    for document, entry in rules:
        named = {*services_of(entry), *(text_at(each, "Name") for each in list_at(entry, "Sources"))}
        pods = [pod for name in sorted(named) for pod in mesh.by_name.get(name, ()) if pod.ports[1:] or pod.names[1:]]
        yield from (Note(document.source, "", text) for pod in pods for text in _port_problems(entry, pod))
        yield from (Note(document.source, "", f"the rule would not work: {text}") for text in value_problems(entry))
        for caller in (text_at(each, "Name") for each in list_at(entry, "Sources") if at(each, "Action") != "allow"):
            text = f"with a route in apiGateways, move this rule to configEntries, and call its source {caller}_gateway"
            yield from [Note(document.source, "", text)] if mesh.inventory.find("IngressGateway", caller) else ()
        if names := ", ".join(_without_http(entry, last)):
            text = f"Consul refuses the rule unless the protocol is HTTP: pass or write a ServiceDefaults for {names}"
            yield Note(document.source, "", text)
        if document in of_stack:
            yield Carried(document.source, "", {"configEntries": [entry]}, document.comments)
            text = "the rule is in configEntries, because no team can own it (docs/how-to/convert.md)"
            yield Note(document.source, "", text, needs_action=False)
            continue
        if text_at(entry, "Name") not in mesh.by_name:
            text = "the rule's name is reserved for this namespace: check that no other namespace runs this service"
            yield Note(document.source, "", text, needs_action=False)
        logins = [f"{document.namespace}/{name}" for name in sorted(services_of(entry))]
        reservation = Carried(document.source, " ".join(logins), {"teamRules": True, "serviceLogins": logins})
        yield reservation
        config_map = document.neighbor("ConfigMap", f"{entry['Name']}-{entry['Kind']}")
        labelled = merged(config_map, {"metadata": {"labels": {RULES_LABEL: "true"}}})
        data = {f"{entry['Kind']}.json": json.dumps(entry, indent=2) + "\n"}
        yield Manifest(dump(labelled | {"data": data}, document.comments), needs=reservation)
    if (
        mesh.pods
        and len({each.namespace for each in mesh.inventory.objects if pod_of(each.data) or each.is_service}) > 1
    ):
        yield from _owners(rules, mesh, public - {name for kind, name in last if kind == INTENTIONS})


def _owners(rules: Sequence[Rule], mesh: Mesh, without_intentions: set[str]) -> Iterator[Outcome]:
    """Yield the owners that a mesh with several namespaces needs, and keep routed services in the stack."""
    for pod in mesh.pods:
        yield Carried(pod.document.source, "", {"serviceLogins": [f"{pod.document.namespace}/{pod.names[0]}"]})
    yield from (Carried("", name, {"intentions": {name: []}}) for name in sorted(without_intentions))
    for document, entry in (each for each in rules if each.entry["Kind"] == INTENTIONS):
        callers = (text_at(each, "Name") for each in list_at(entry, "Sources") if not text_at(each, "Peer"))
        for name in filter(SERVICE_NAME.fullmatch, sorted({entry["Name"], *callers} - mesh.by_name.keys())):
            yield Note(document.source, name, "the name needs an owner: pass its pods, or add it to serviceLogins")


def missing_calls(
    rules: Sequence[Rule], mesh: Mesh, guards: ServiceGuards, public: set[str], values: Tree
) -> Iterator[Note]:
    """Yield a note for each pod that lacks a port or an intention."""
    sources = [(entry, each) for _, entry in rules if entry["Kind"] == INTENTIONS for each in list_at(entry, "Sources")]
    allowed = [(entry["Name"], text_at(each, "Name")) for entry, each in sources if text_at(each, "Action") != "deny"]
    called, calling = public | {name for name, _ in allowed}, {name for _, name in allowed}
    decided = {(entry["Name"], text_at(each, "Name")) for entry, each in sources if not text_at(each, "Peer")}
    has_acls = flag_at(values, "global", "acls", "manageSystemACLs")

    def was_open(service: str, caller: str) -> bool:
        """Return whether the chart allowed a connection by default. Without values, rules suggest that ACLs are on."""
        is_decided = decided.intersection(product((service, ANY_SERVICE), (caller, ANY_SERVICE)))
        return not (has_acls or is_decided) and bool(values or not rules)

    if mesh.pods and not has_acls and (ANY_SERVICE, ANY_SERVICE) not in decided:
        yield Note("", "", "without ACLs the chart allows all connections by default, and the stack denies them", False)
    for pod in mesh.joining:
        source, name = pod.document.source, pod.names[0]
        if not pod.ports:
            text = (
                "the pod declares no port, so it accepts no connections: declare its containerPort. A pod with only "
                "outbound traffic needs no Service, and no intention with the pod as its destination"
            )
            behind = (mesh.by_service[each.namespace, each.name] for each in pod.services if target_ports(each))
            may_serve = name in called or name in mesh.upstreams or any(name in each.names for each in behind)
            yield Note(source, "", text, needs_action=may_serve)
        elif called.isdisjoint((name, ANY_SERVICE)):
            advice = f": {_ALLOW}" if was_open(name, ANY_SERVICE) else ""
            yield Note(source, "", f"no intention in the files allows connections to it{advice}", bool(advice))
        targets = _destinations(pod, mesh, guards) if was_open(ANY_SERVICE, name) else []
        text = f"no intention in the files allows connections from these pods to the named services: {_ALLOW}"
        yield from (Note(source, target, text) for target in targets if was_open(target, name))
        if was_open(ANY_SERVICE, name) and not (pod.ports or targets) and calling.isdisjoint((name, ANY_SERVICE)):
            yield Note(source, "", f"no intention in the files allows connections from these pods: {_ALLOW}")


def _destinations(pod: MeshPod, mesh: Mesh, guards: ServiceGuards) -> list[str]:
    """Return the services whose intentions decide on a pod's upstreams, and on the Services that its manifest names."""
    named = (mesh.by_service.get(host) for *_, host in hosts_in(pod.document, mesh.inventory) if pod.transparent)
    reached = guards.reached([*pod.upstreams, *(each.names[0] for each in named if each and each.names != pod.names)])
    # A name without pods that only routes to other services needs no intention.
    ends = (name for name in reached if name in mesh.by_name or not guards.reached([name])[1:])
    return [mesh.by_name[name][0].names[0] if name in mesh.by_name else name for name in ends]


def _protocol(service: str, rules: Mapping[tuple[str, str], Rule]) -> str:
    own, shared = rules.get(("service-defaults", service)), rules.get((PROXY_DEFAULTS, "global"))
    protocol = text_at(own and own.entry, "Protocol") or text_at(shared and shared.entry, "Config", "protocol")
    return protocol.lower() or "tcp"


def _without_http(entry: Tree, rules: Mapping[tuple[str, str], Rule]) -> list[str]:
    """Return the services whose HTTP requests an entry reads, although the rules give them no such protocol."""
    if not ("JWT" in entry or _has_permissions(entry) or entry["Kind"] in ("service-router", "service-splitter")):
        return []
    return [name for name in sorted(services_of(entry)) if _protocol(name, rules) not in ("http", "http2", "grpc")]


def _has_permissions(entry: Tree) -> bool:
    return any(list_at(each, "Permissions") for each in list_at(entry, "Sources"))


def _port_problems(entry: Tree, pod: MeshPod) -> Iterator[str]:
    """Yield why an entry does not fit a pod with several ports."""
    name, callers = pod.names[0], list_at(entry, "Sources")
    if {*pod.names[1:]} & {*services_of(entry), *(text_at(each, "Name") for each in callers)}:
        yield f"the rule names a port of {name} as a service: use {name}"
    if ("JWT" in entry or _has_permissions(entry)) and pod.ports[1:] and entry["Name"] == name:
        yield "with several ports, JWT and Permissions deny all traffic: run a Deployment for each port"


def _without_team(rules: Sequence[Rule], pods: Sequence[MeshPod]) -> Iterator[Rule]:
    """Yield the rules that no team can own. To reserve an unknown name could lock out its real owner."""
    owners: dict[str, set[str]] = {}
    for pod in pods:
        owners.setdefault(pod.names[0], set()).add(pod.document.namespace)
    namespaces = {pod.document.namespace for pod in pods}
    for document, entry in rules:
        if entry["Kind"] in ROUTING and document.namespace in namespaces and len(services_of(entry)) > 1:
            owners.setdefault(text_at(entry, "Name"), {document.namespace})
    for rule in rules:
        own = {name for name in services_of(rule.entry) if owners.get(name) == {rule.document.namespace}}
        if not belongs_to(rule.entry, Team(rule.document.namespace, own, TEAM_KINDS)):
            yield rule


def _with_dependencies(of_stack: list[Rule], rules: Sequence[Rule], public: set[str]) -> set[Document]:
    """Return the sources of the stack's rules and of those that they need. Consul validates them without teams'."""
    found = of_stack + [rule for rule in rules if text_at(rule.entry, "Name") in public]
    unvisited: dict[str, list[Rule]] = {}
    for rule in (each for each in rules if each.entry["Kind"] in SERVICE_KINDS):
        unvisited.setdefault(text_at(rule.entry, "Name"), []).append(rule)
    # The loop also visits the rules that it appends.
    for _, entry in found:
        if entry["Kind"] in ROUTING or "JWT" in entry or _has_permissions(entry):
            found += [rule for name in services_of(entry) for rule in unvisited.pop(name, ())]
    return {rule.document for rule in found}
