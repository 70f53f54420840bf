"""The steps of `consul-cluster convert`.

1. Split the files into values and objects. Leave out the objects that a controller creates.
2. Set the old cluster's own objects apart. They give settings, and are not printed.
3. Find the pods of the mesh, on which annotations, rules and routes depend.
4. Turn each value and each object into outcomes: manifests, parts of the settings, and notes. closed_ports.py and
   service_calls.py name the connections that would fail.
5. Join the parts of the settings. A part that the preview would refuse becomes a note.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from consul_cluster.addons.gateways.names import gateway_service
from consul_cluster.basics.identity import AGENT, PROJECT
from consul_cluster.cli.convert.agent_config import is_agent_file
from consul_cluster.cli.convert.chart_pods import CHART_GROUP, Mesh
from consul_cluster.cli.convert.chart_values import chart_values, convert_values
from consul_cluster.cli.convert.closed_ports import closed_ports
from consul_cluster.cli.convert.custom_resources import Rule, convert_resource
from consul_cluster.cli.convert.documents import Document, read_documents
from consul_cluster.cli.convert.gateway_api import Gateways, gateway_name, is_consul_gateway, left_out
from consul_cluster.cli.convert.gateway_guards import ServiceGuards
from consul_cluster.cli.convert.inventory import Inventory
from consul_cluster.cli.convert.leftovers import OldNames
from consul_cluster.cli.convert.live_objects import controller_of
from consul_cluster.cli.convert.old_cluster import convert_old_cluster, old_cluster
from consul_cluster.cli.convert.outcomes import Carried, Manifest, Note, Outcome
from consul_cluster.cli.convert.plain_objects import convert_object
from consul_cluster.cli.convert.releases import unwrapped
from consul_cluster.cli.convert.rule_placement import missing_calls, place_rules
from consul_cluster.cli.convert.service_calls import misdirected_calls
from consul_cluster.cli.convert.stack_config import stack_config
from consul_cluster.cli.convert.trees import Tree, list_at, map_at, text_at
from consul_cluster.cli.terminal import OperationError

_UNRESERVED = (
    "the rule's ConfigMap is left out, because serviceLogins cannot reserve its services: write the rule in "
    "configEntries, or divide the services among several stacks"
)
_OLD_CHART = (
    "the chart for this image names a service after its first container, and has no transparent proxy: keep this key "
    "while you convert the pods"
)


class Conversion(NamedTuple):
    """The YAML documents to print, and the notes."""

    settings: str
    manifests: list[str]
    notes: list[Note]


def converted(
    files: Mapping[str, bytes], namespace: str, *, production: bool = False, storage_class: str = ""
) -> Conversion:
    """Return the conversion of the files' contents. Raises OperationError if one cannot be read."""
    if not any(content.strip() for content in files.values()):
        raise OperationError(f"nothing is in {', '.join(files)}: name files with values or manifests")
    read = [*_read(files, namespace)]
    documents = [each for each in read if isinstance(each, Document)]
    agent_files = [*filter(is_agent_file, documents)]
    values = [each for each in documents if not each.kind and each not in agent_files]
    objects = _convert_objects(Inventory([each for each in documents if each.kind]), agent_files, chart_values(values))
    outcomes = [*read, *objects, *convert_values(values)]
    parts = [each for each in outcomes if isinstance(each, Carried)]
    first = [Carried("--production", "", {"environment": "production" if production else "development"})]
    if storage_class:
        first.append(Carried("--storage-class", "", {"storageClass": storage_class}))
    if _uses_default_namespace(parts):
        first.append(Carried("", "", {"namespace": PROJECT}, [f"# Applications use the namespace {AGENT}."]))
    settings, refused = stack_config([*first, *parts])
    lost = {(note.source, note.key) for note in refused}
    # Several workloads may need the same new ServiceAccount.
    manifests: dict[str, None] = {}
    for text, needs in (each for each in outcomes if isinstance(each, Manifest)):
        if needs and (needs.source, needs.key) in lost:
            refused.append(Note(needs.source, "", _UNRESERVED))
        else:
            manifests[text] = None
    return Conversion(settings, [*manifests], [*(each for each in outcomes if isinstance(each, Note)), *refused])


def _uses_default_namespace(outcomes: Iterable[Outcome]) -> bool:
    """Return whether applications are in the namespace that the stack has by default."""
    return any(AGENT in list_at(each.settings, "clientNamespaces") for each in outcomes if isinstance(each, Carried))


def _read(files: Mapping[str, bytes], namespace: str) -> Iterator[Document | Note]:
    """Yield the values and the objects that people have written."""
    read = [each for file, content in files.items() for each in read_documents(file, content, namespace)]
    present = {(each.kind, each.name) for each in read if isinstance(each, Document)}
    for each in read:
        if isinstance(each, Note):
            yield each
        elif owner := controller_of(each.data):
            kind, name = text_at(owner, "kind"), text_at(owner, "name")
            if (kind, name) not in present and "consul" in str(each.data):
                yield Note(each.source, f"{kind}/{name}", "left out, because this owner creates it: pass the owner")
            else:
                yield Note(each.file, f"{each.kind} {each.name}", "left out, because their owners create them", False)
        else:
            yield from unwrapped(each)


def _convert_objects(everything: Inventory, agent_files: Sequence[Document], values: Tree) -> Iterator[Outcome]:
    """Yield the outcomes of all objects."""
    old = old_cluster(everything)
    of_old = [*convert_old_cluster(old, everything, agent_files, values)]
    yield from of_old
    inventory = Inventory([each for each in everything.objects if each not in old])
    mesh = Mesh(inventory, values)
    gateways = [each for each in inventory.objects if is_consul_gateway(each, inventory)]
    old_settings = [each.settings for each in of_old if isinstance(each, Carried)]
    of_bitnami = {"domain": values.get("domain"), "datacenter": values.get("datacenterName")}
    old_names = OldNames(mesh, {*old, *gateways}, [*old_settings, map_at(values, "global"), of_bitnami])
    outcomes: list[Outcome] = []
    printed: list[Document] = []
    for document in (each for each in inventory.objects if not each.group.endswith(CHART_GROUP)):
        if (notes := left_out(document, inventory)) is not None:
            outcomes += notes
        else:
            printed.append(document)
            outcomes += convert_object(document, mesh, old_names, values)
    yield from outcomes
    yield from closed_ports(printed, mesh, old_names.transparent)
    if mesh.old_image and mesh.joining:
        yield Note("the values", mesh.old_image, _OLD_CHART, needs_action=False)
    is_taken = _uses_default_namespace(outcomes) or any("namespace" in each for each in old_settings)
    yield from _convert_rules(gateways, mesh, values, PROJECT if is_taken else AGENT)


def _convert_rules(gateways: Sequence[Document], mesh: Mesh, values: Tree, namespace: str) -> Iterator[Outcome]:
    """Yield the outcomes of the custom resources and of the Gateways, which depend on each other."""
    resources = [each for each in mesh.inventory.objects if each.group.endswith(CHART_GROUP)]
    new_names = {each.name: gateway_service(gateway_name(each)) for each in gateways}
    found = [outcome for each in resources for outcome in convert_resource(each, new_names)]
    yield from (each for each in found if isinstance(each, Note))
    rules = [each for each in found if isinstance(each, Rule)]
    guards = ServiceGuards(resources, rules)
    converter = Gateways(mesh, guards, namespace)
    routed = [*converter.convert(gateways, values)]
    yield from place_rules(rules, mesh, converter.public)
    yield from routed
    yield from misdirected_calls(rules, mesh)
    yield from missing_calls(rules, mesh, guards, converter.public, values)
