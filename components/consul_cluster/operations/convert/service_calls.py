"""Calls that do not go where a Service, an upstream or a rule says.

docs/how-to/addons/transparent-proxy.md lists where a call differs from its Service.
"""

from collections.abc import Iterator, Sequence

from consul_cluster.operations.convert.chart_pods import CHART, Mesh, MeshPod
from consul_cluster.operations.convert.custom_resources import Rule, services_of
from consul_cluster.operations.convert.documents import Document
from consul_cluster.operations.convert.inventory import pod_of
from consul_cluster.operations.convert.outcomes import Note
from consul_cluster.operations.convert.rule_placement import ROUTING
from consul_cluster.operations.convert.trees import list_at, map_at, text_at

_MANUAL = "docs/how-to/addons/transparent-proxy.md"

# The keys with which a Service chooses among its pods, and the value that Envoy's choice matches.
_POLICIES = {
    "sessionAffinity": "None",
    "internalTrafficPolicy": "Cluster",
    "trafficDistribution": "",
    "publishNotReadyAddresses": "false",
}
_TOPOLOGY = "service.kubernetes.io/topology-mode"


def misdirected_calls(rules: Sequence[Rule], mesh: Mesh) -> Iterator[Note]:
    """Yield a note for each Service, upstream and rule whose calls reach other pods than it names, or none."""
    routed = {text_at(entry, "Name") for _, entry in rules if entry["Kind"] in ROUTING}
    selected: dict[Document, list[MeshPod]] = {}
    for pod in (each for each in mesh.pods if each.ports):
        for service in (each for each in pod.services if text_at(each.data, "spec", "clusterIP") != "None"):
            selected.setdefault(service, []).append(pod)
    for service, pods in selected.items():
        yield from () if service.name in routed else _selector_notes(service, pods, mesh)
        yield from _policy_notes(service) if mesh.has_transparent else ()
    yield from _name_notes(rules, mesh, routed)


def _selector_notes(service: Document, pods: Sequence[MeshPod], mesh: Mesh) -> Iterator[Note]:
    first, *others = sorted({pod.names[0] for pod in pods})
    if others:
        text = (
            f"its pods are several services, and calls through the mesh reach only one: give them one name in "
            f"{CHART}connect-service, or write a ServiceSplitter with the Service's name ({_MANUAL}#a-canary)"
        )
        yield Note(service.source, "spec.selector", text)
    elif len(pods) < sum(1 for pod in mesh.by_name[first] if pod.ports):
        text = (
            f"it selects some pods of the service {first}, and calls through the mesh reach all of them: write a "
            f"ServiceResolver with the Service's name ({_MANUAL}#blue-and-green)"
        )
        yield Note(service.source, "spec.selector", text)


def _policy_notes(service: Document) -> Iterator[Note]:
    """Yield the keys that Envoy ignores. The chart's Envoy ignores them too, so they need no action."""
    keys = [f"spec.{key}" for key, usual in _POLICIES.items() if text_at(service.data, "spec", key) not in ("", usual)]
    keys += map_at(service.data, "metadata", "annotations").keys() & {_TOPOLOGY}
    text = f"a transparent proxy ignores it, and chooses among all healthy pods ({_MANUAL})"
    yield from (Note(service.source, key, text, needs_action=False) for key in keys)


def _name_notes(rules: Sequence[Rule], mesh: Mesh, routed: set[str]) -> Iterator[Note]:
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
        for name in (each for each in names if each not in mesh.by_name and each not in routed):
            if pod := old_names.get(name):
                text = f"{name} is the service {pod.names[0]} here: use that name"
                yield Note(document.source, key, f"{text}, or give its pods {CHART}connect-service: {name}")
            else:
                text = "no pod or rule in the files has this upstream's name: check that the new cluster has it"
                yield Note(document.source, name, text, needs_action=False)
