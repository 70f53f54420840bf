"""Connections that do not go where a Service, an upstream or a rule says.

docs/how-to/addons/transparent-proxy.md lists where a connection differs from its Service.
"""

from collections.abc import Iterator, Mapping, Sequence

from consul_cluster.addons.syncs.program.mesh.differences import MANUAL
from consul_cluster.addons.syncs.program.mesh.mesh_state import read_service
from consul_cluster.cli.convert.chart_pods import CHART, Mesh, MeshPod
from consul_cluster.cli.convert.custom_resources import Rule, services_of
from consul_cluster.cli.convert.documents import Document
from consul_cluster.cli.convert.inventory import pod_of
from consul_cluster.cli.convert.outcomes import Note
from consul_cluster.cli.convert.rule_placement import ROUTING
from consul_cluster.cli.convert.trees import Tree, at, list_at, map_at, text_at

_CANARY = "docs/how-to/addons/transparent-proxy.md#send-a-share-of-the-traffic-to-a-canary"
_SUBSETS = "docs/how-to/addons/transparent-proxy.md#switch-between-blue-and-green"


def misdirected_calls(rules: Sequence[Rule], mesh: Mesh) -> Iterator[Note]:
    """Yield a note for each Service, upstream and rule whose calls reach other pods than it names, or none."""
    targets: dict[str, list[Tree]] = {}
    for _, entry in (each for each in rules if each.entry["Kind"] in ROUTING):
        targets.setdefault(text_at(entry, "Name"), []).extend(_default_targets(entry))
    selected: dict[Document, list[MeshPod]] = {}
    for pod in (each for each in mesh.pods if each.ports):
        for service in (each for each in pod.services if not each.is_headless):
            selected.setdefault(service, []).append(pod)
    for service, pods in selected.items():
        if mesh.has_transparent or not mesh.old_image:
            yield from _selector_notes(service, pods, mesh, targets.get(service.name, ()))
        yield from _policy_notes(service) if mesh.has_transparent else ()
    yield from _name_notes(rules, mesh, targets)


def _default_targets(entry: Tree) -> list[Tree]:
    """Return the services and subsets to which a router, a splitter or a resolver sends an ordinary call."""
    match_all: tuple[object, ...] = (None, {}, {"HTTP": {"PathPrefix": "/"}})
    routes = [map_at(each, "Destination") for each in list_at(entry, "Routes") if at(each, "Match") in match_all]
    splits = map(map_at, list_at(entry, "Splits"))
    return [*routes, *splits, map_at(entry, "Redirect"), {"ServiceSubset": entry.get("DefaultSubset")}]


def _leads_away(targets: Sequence[Tree], *names: str) -> bool:
    """Return whether a target is a service with none of these names."""
    return any(text_at(each, "Service") not in ("", *names) for each in targets)


def _selector_notes(service: Document, pods: Sequence[MeshPod], mesh: Mesh, targets: Sequence[Tree]) -> Iterator[Note]:
    """Yield a to do if requests reach other pods than a Service selects, unless the rules' `targets` pick them."""
    first, *others = sorted({pod.names[0] for pod in pods})
    is_partial = len(pods) < sum(1 for pod in mesh.by_name[first] if pod.ports)
    has_subset = any(text_at(each, "ServiceSubset") for each in targets)
    if others and not _leads_away(targets, service.name):
        text = (
            "the Service selects several services, and the mesh routes to only one: give the pods one name in "
            f"{CHART}connect-service, or write a ServiceSplitter with the Service's name ({_CANARY})"
        )
        yield Note(service.source, "spec.selector", text)
    elif is_partial and not (others or has_subset or _leads_away(targets, service.name, first)):
        text = (
            f"the Service selects some pods of {first}, so the mesh routes to none: write a "
            f"ServiceResolver that has the Service's name and chooses a subset ({_SUBSETS})"
        )
        yield Note(service.source, "spec.selector", text)
    elif is_partial and not others:
        text = (
            "the rules choose the pods, and the selector does not: check that each subset exists and matches the pods' "
            f"metadata, and that callers have an intention for the Service's name ({_SUBSETS})"
        )
        yield Note(service.source, "spec.selector", text, needs_action=False)


def _policy_notes(service: Document) -> Iterator[Note]:
    """Yield the keys that Envoy ignores. The chart's Envoy ignores them too, so they need no action."""
    # The mesh sync reads what the API server has validated, and a file may have any types.
    spec = {key: text_at(value) for key, value in map_at(service.data, "spec").items() if value and text_at(value)}
    metadata = {"uid": "", "annotations": map_at(service.data, "metadata", "annotations")}
    for key, value in read_service({"metadata": metadata, "spec": spec}).options.items():
        text = f"a transparent proxy ignores the value {value} of this key ({MANUAL})"
        yield Note(service.source, f"spec.{key}" if key in spec else key, text, needs_action=False)


def _name_notes(rules: Sequence[Rule], mesh: Mesh, targets: Mapping[str, Sequence[Tree]]) -> Iterator[Note]:
    """Yield the upstreams and rules with a name that no service has."""
    # The chart names a service after a Service. Versions that need no Service name it after the first container.
    old_names = {name: pod for (_, name), pod in mesh.by_service.items()}
    for pod in (each for each in mesh.pods if not each.services):
        containers = list_at(pod_of(pod.document.data), "spec", "containers")
        old_names |= {text_at(each, "name"): pod for each in containers[:1]}
    uses = [(pod.document, f"{CHART}connect-service-upstreams", pod.upstreams) for pod in mesh.pods]
    for document, entry in rules:
        callers = (text_at(each, "Name") for each in list_at(entry, "Sources") if not text_at(each, "Peer"))
        uses.append((document, "", sorted({*services_of(entry), *callers} & old_names.keys())))
    for document, key, names in uses:
        for name in (each for each in names if each not in mesh.by_name):
            if (pod := old_names.get(name)) and not _leads_away(targets.get(name, ()), name):
                text = f"{name} is the service {pod.names[0]} here: use that name"
                yield Note(document.source, key, f"{text}, or give its pods {CHART}connect-service: {name}")
            elif name not in targets:
                text = "no pod or rule in the files has this upstream's name: check that the new cluster has it"
                yield Note(document.source, name, text, needs_action=False)
