"""The steps of `consul-cluster convert`.

1. Split the files into values and objects.
2. Find the pods of the mesh, on which annotations, rules and routes depend.
3. Turn each value and each object into outcomes: manifests, parts of the settings, and notes.
4. Add the parts of the settings one by one. A part that the preview would refuse becomes a note.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from consul_cluster.addons.gateways.names import gateway_service
from consul_cluster.basics.identity import AGENT, PROJECT
from consul_cluster.operations.convert.chart_pods import CHART_GROUP, mesh_pod
from consul_cluster.operations.convert.chart_values import chart_values, convert_values
from consul_cluster.operations.convert.custom_resources import Rule, convert_resource
from consul_cluster.operations.convert.documents import Document, read_documents
from consul_cluster.operations.convert.gateway_api import (
    GATEWAY_GROUP,
    convert_gateway,
    gateway_name,
    is_consul_gateway,
    parents,
)
from consul_cluster.operations.convert.outcomes import Carried, Manifest, Note, Outcome
from consul_cluster.operations.convert.plain_objects import convert_object
from consul_cluster.operations.convert.rule_placement import place_rules
from consul_cluster.operations.convert.stack_config import stack_config
from consul_cluster.operations.convert.trees import Tree, flag_at, leaves, list_at, text_at
from consul_cluster.operations.terminal import OperationError


class Conversion(NamedTuple):
    """The YAML documents to print, and the notes."""

    settings: str
    manifests: list[str]
    notes: list[Note]


def converted(
    files: Mapping[str, bytes], namespace: str, *, production: bool = False, storage_class: str = ""
) -> Conversion:
    """Return the conversion of the files' contents. Raises OperationError if one cannot be read."""
    read = [each for file, content in files.items() for each in read_documents(file, content, namespace)]
    documents = [each for each in read if isinstance(each, Document)]
    if not any(content.strip() for content in files.values()):
        raise OperationError(f"nothing is in {', '.join(files)}: name files with values or manifests")
    values, objects = [each for each in documents if not each.kind], [each for each in documents if each.kind]
    # The objects come first: an image that is too old for their gateways is refused, rather than the gateways.
    outcomes = [*read, *_convert_objects(objects, chart_values(values)), *convert_values(values)]
    parts = [each for each in outcomes if isinstance(each, Carried)]
    first = [Carried("--production", "", {"environment": "production" if production else "development"})]
    if storage_class:
        first.append(Carried("--storage-class", "", {"storageClass": storage_class}))
    if any(AGENT in list_at(part.settings, "clientNamespaces") for part in parts):
        first.append(Carried("", "", {"namespace": PROJECT}, [f"# Applications use the namespace {AGENT}."]))
    settings, refused = stack_config([*first, *parts])
    # Several workloads may need the same new ServiceAccount.
    manifests = dict.fromkeys(each.text for each in outcomes if isinstance(each, Manifest))
    return Conversion(settings, [*manifests], [*(each for each in outcomes if isinstance(each, Note)), *refused])


def _convert_objects(objects: Sequence[Document], values: Tree) -> Iterator[Outcome]:
    """Yield the outcomes of all objects, each part of the settings after those that it needs."""
    pods = [pod for each in objects if (pod := mesh_pod(each, objects, values))]
    gateways = [*filter(is_consul_gateway, objects)]
    names = {each.name: gateway_service(gateway_name(each)) for each in gateways}
    rules: list[Rule] = []
    for document in objects:
        replaced_parents = sum(len(parents(document, each)) for each in gateways)
        if document in gateways or 0 < replaced_parents >= len(list_at(document.data, "spec", "parentRefs")):
            continue
        if document.group.endswith(CHART_GROUP):
            found = [*convert_resource(document, names)]
            rules += [each for each in found if isinstance(each, Rule)]
            yield from (each for each in found if isinstance(each, Note))
        elif document.group == GATEWAY_GROUP and document.kind != "Gateway":
            needless = document.kind.startswith("Reference") or "consul" in text_at(
                document.data, "spec", "controllerName"
            )
            text = "left out, because the stack does not read it: apply it from your own file if another gateway does"
            yield Note(document.source, "", text if needless else f"{text}, or pass its Gateway too", not needless)
        else:
            yield from convert_object(document, objects, pods, values)
    routed = [outcome for each in gateways for outcome in convert_gateway(each, objects, pods, values)]
    settings = [each.settings for each in routed if isinstance(each, Carried)]
    public = {text_at(name) for keys, name in leaves(settings, in_lists=True) if keys[-1:] == ("service",)}
    yield from place_rules(rules, pods, public)
    yield from routed
    if pods and not flag_at(values, "global", "acls", "manageSystemACLs"):
        text = "without ACLs the chart allows all calls, and the stack denies them: write an intention for each call"
        yield Note("", "", text, needs_action=bool(values) or not rules)
