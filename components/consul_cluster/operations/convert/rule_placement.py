"""Put each rule into a team's ConfigMap if docs/how-to/addons/team-rules.md allows it, or else into `configEntries`."""

import json
from collections.abc import Iterator, Sequence

from consul_cluster.addons.config_entries.names import ANY_SERVICE, INTENTIONS, SERVICE_KINDS
from consul_cluster.addons.syncs.program.teams.checks import Team, belongs_to, value_problems
from consul_cluster.addons.team_rules.team_services import RULES_LABEL, TEAM_KINDS
from consul_cluster.operations.convert.chart_pods import MeshPod
from consul_cluster.operations.convert.custom_resources import Rule
from consul_cluster.operations.convert.outcomes import Carried, Manifest, Note, Outcome
from consul_cluster.operations.convert.trees import Tree, leaves, list_at, merged, text_at
from consul_cluster.operations.convert.yaml_text import dump

# Resolvers, splitters and routers can define a service that has no pods.
_ROUTING = SERVICE_KINDS[1:]


def place_rules(written: Sequence[Rule], pods: Sequence[MeshPod], public: set[str]) -> Iterator[Outcome]:
    """Yield the ConfigMaps and the settings for the rules. `public` has the services behind API gateways."""
    last = {(rule.entry["Kind"], text_at(rule.entry, "Name")): rule for rule in written}
    rules = [*last.values()]
    for rule in written:
        if rule not in rules:
            yield Note(rule.document.source, "", "a later rule has the same kind and service, and wins: merge the two")
    owners = _owners(rules, pods)
    of_stack = _with_dependencies([rule for rule in rules if not _fits_team(rule, owners)], rules, public)
    for rule in rules:
        document, entry = rule
        yield from (Note(document.source, "", text) for pod in pods for text in _port_problems(entry, pod))
        yield from (Note(document.source, "", f"it would not work: {text}") for text in value_problems(entry))
        if rule in of_stack:
            yield Carried(document.source, "", {"configEntries": [entry]}, document.comments)
            text = "it belongs in the stack's configEntries, because a team cannot own it (docs/how-to/convert.md)"
            yield Note(document.source, "", text, needs_action=False)
            continue
        if all(pod.names[0] != entry["Name"] for pod in pods):
            text = "its name is reserved for this namespace: check that no other namespace runs this service"
            yield Note(document.source, "", text, needs_action=False)
        logins = [f"{document.namespace}/{name}" for name in sorted(_services(entry))]
        yield Carried(document.source, "", {"teamRules": True, "serviceLogins": logins})
        config_map = document.neighbor("ConfigMap", f"{entry['Name']}-{entry['Kind']}")
        labelled = merged(config_map, {"metadata": {"labels": {RULES_LABEL: "true"}}})
        data = {f"{entry['Kind']}.json": json.dumps(entry, indent=2) + "\n"}
        yield Manifest(dump(labelled | {"data": data}, document.comments))
    called = public | {name for kind, name in last if kind == INTENTIONS}
    for pod in pods:
        if pod.ports and not called & {pod.names[0], ANY_SERVICE}:
            yield Note(pod.document.source, "", "no intention in the files allows calls to it", needs_action=False)


def _port_problems(entry: Tree, pod: MeshPod) -> Iterator[str]:
    """Yield why an entry does not fit a pod with several ports."""
    name, callers = pod.names[0], list_at(entry, "Sources")
    if {*pod.names[1:]} & {*_services(entry), *(text_at(each, "Name") for each in callers)}:
        yield f"it names a port of {name} as a service: use {name}"
    reads_http = "JWT" in entry or any(list_at(each, "Permissions") for each in callers)
    if reads_http and pod.ports[1:] and entry["Name"] == name:
        yield "with several ports, JWT is not checked and Permissions deny all calls: run a Deployment for each port"


def _services(entry: Tree) -> set[str]:
    """Return an entry's own service, and those to which it leads."""
    targets = (text_at(value) for keys, value in leaves(entry, in_lists=True) if keys[-1] == "Service")
    return {text_at(entry, "Name"), *filter(None, targets)}


def _owners(rules: Sequence[Rule], pods: Sequence[MeshPod]) -> dict[str, set[str]]:
    """Return the namespaces of each service. To reserve an unknown name could lock out its real owner."""
    owners: dict[str, set[str]] = {}
    for pod in pods:
        owners.setdefault(pod.names[0], set()).add(pod.document.namespace)
    namespaces = {pod.document.namespace for pod in pods}
    for document, entry in rules:
        if entry["Kind"] in _ROUTING and document.namespace in namespaces and len(_services(entry)) > 1:
            owners.setdefault(text_at(entry, "Name"), {document.namespace})
    return owners


def _fits_team(rule: Rule, owners: dict[str, set[str]]) -> bool:
    namespace = rule.document.namespace
    own = {name for name in _services(rule.entry) if owners.get(name) == {namespace}}
    return belongs_to(rule.entry, Team(namespace, own, TEAM_KINDS))


def _with_dependencies(of_stack: list[Rule], rules: Sequence[Rule], public: set[str]) -> list[Rule]:
    """Return the stack's rules with those that they need: Consul validates them without the rules of teams."""
    found = of_stack + [rule for rule in rules if text_at(rule.entry, "Name") in public]
    # The loop also visits the rules that it appends.
    for _, entry in found:
        if entry["Kind"] in _ROUTING or any(list_at(each, "Permissions") for each in list_at(entry, "Sources")):
            names = _services(entry)
            needed = (rule for rule in rules if rule.entry["Kind"] in SERVICE_KINDS and rule not in found)
            found += [rule for rule in needed if text_at(rule.entry, "Name") in names]
    return found
