"""Workloads, Services and other objects of Kubernetes: with this program's annotations, and without secrets.

The private functions change `data`, which is a copy of the document's.
"""

from collections.abc import Iterator
from copy import deepcopy

from consul_cluster.addons.syncs.program.annotations import CHART_INJECT, MESH
from consul_cluster.cli.convert.chart_annotations import SERVICE_NAME, annotate, annotate_pod, synced
from consul_cluster.cli.convert.chart_pods import CHART, Mesh, MeshPod, account_of
from consul_cluster.cli.convert.documents import Document
from consul_cluster.cli.convert.inventory import Inventory, containers_of, is_patch, pod_of
from consul_cluster.cli.convert.leftovers import OldNames, chart_keys, old_addresses, old_selectors
from consul_cluster.cli.convert.old_cluster import agent_of
from consul_cluster.cli.convert.outcomes import Carried, Manifest, Note, Outcome
from consul_cluster.cli.convert.plain_secrets import secrets_in
from consul_cluster.cli.convert.trees import Tree, flag_at, list_at, map_at, text_at
from consul_cluster.cli.convert.yaml_text import dump, rewritten


def convert_object(document: Document, mesh: Mesh, old_names: OldNames, values: Tree) -> Iterator[Outcome]:
    """Yield an object's manifest, with the settings and the objects that it needs."""
    source, data, inventory = document.source, deepcopy(document.data), mesh.inventory
    yield from old_addresses(document, old_names)
    yield from old_selectors(document, inventory, old_names)
    if document.kind == "Secret":
        yield Note(source, "", "a Secret is never printed: apply it from your own file, and convert without it")
        return
    if agent_of(document):
        text = "the pods run an agent of the old cluster: replace that container (docs/how-to/addons/applications.md)"
        yield Note(source, "", text)
    template = pod_of(data)
    old = map_at(template, "metadata", "annotations")
    if pod := mesh.by_workload.get(document):
        namespaces = [document.namespace]
        yield Carried(source, "", {"clientNamespaces": namespaces, "registerPods": True, "meshNamespaces": namespaces})
        if obstacle := _obstacle(pod, inventory):
            yield Note(source, "", f"left out, because {obstacle}, and convert again")
            return
        if MESH not in old:
            yield from annotate_pod(pod, template, mesh, values)
            yield from _set_account(pod, template, inventory)
        if pod.transparent:
            text = "the transparent proxy needs NET_ADMIN, which Pod Security baseline and restricted refuse"
            yield Note(document.file, "", f"{text} (docs/how-to/addons/transparent-proxy.md)", needs_action=False)
    elif CHART_INJECT in old and not flag_at(old, CHART_INJECT):
        yield from annotate(document, template, [("mesh", "false")], "connect-inject")
    elif document.is_service:
        yield from synced(document, data, map_at(values, "syncCatalog"), mesh)
    if not (values or pod):
        yield from _undecided(document, old, CHART_INJECT)
    if not values and document.is_service:
        yield from _undecided(document, map_at(document.data, "metadata", "annotations"), f"{CHART}service-sync")
    yield from annotate(document, template)
    # An operator may copy the annotations of its custom resource to pods.
    if template or ("." not in document.group.removesuffix(".k8s.io") and not is_patch(data)):
        yield from annotate(document, data)
    annotations = map_at(template, "metadata", "annotations")
    if MESH in annotations and flag_at(values, "connectInject", "default"):
        # While both clusters run, the chart would add a second Envoy.
        annotations[CHART_INJECT] = "false"
    yield from chart_keys(document, data)
    yield from _move_secrets(document, template)
    text = "left out, because it seems to have a secret: move that to a Secret, or apply the object from your own file"
    yield from [Note(source, path, text) for path, _ in secrets_in(data)] or [Manifest(rewritten(document.text, data))]


def _obstacle(pod: MeshPod, inventory: Inventory) -> str:
    """Return why Kubernetes would refuse the pods, and what to do; or an empty string."""
    template = pod_of(pod.document.data)
    level = text_at(inventory.namespace_labels(pod.document.namespace), "pod-security.kubernetes.io/enforce")
    if not SERVICE_NAME.fullmatch(pod.names[0]):
        return f"no service can have its name: write another in {CHART}connect-service"
    if flag_at(template, "spec", "hostNetwork"):
        return "a pod in the mesh cannot have hostNetwork: remove that"
    if text_at(template, "metadata", "annotations", f"{CHART_INJECT}-status"):
        return "the pod has the chart's sidecars: pass the manifest from which it was created"
    if pod.transparent and level in ("baseline", "restricted"):
        return f"its namespace refuses NET_ADMIN: list its upstreams, set {CHART}transparent-proxy to false"
    return ""


def _undecided(document: Document, annotations: Tree, switch: str) -> Iterator[Note]:
    """Yield a note if the chart's annotations have an effect only by a default in its values, which are missing."""
    if switch not in annotations and any(key.startswith(CHART) for key in annotations):
        yield Note(document.source, switch, "the chart's values decide without this key: pass them too, or write it")


def _set_account(pod: MeshPod, data: Tree, inventory: Inventory) -> Iterator[Outcome]:
    """Give the pod the ServiceAccount with the name of its service, so that rules and callers keep that name."""
    document, name, old = pod.document, pod.names[0], account_of(data)
    if not pod.services and pod.ports:
        yield Note(document.source, "", f"no Service in the files selects the pods, so their service is {name}", False)
    if name == old:
        return
    data["spec"].pop("serviceAccount", None)
    data["spec"]["serviceAccountName"] = name
    text = f"the pods get the ServiceAccount {name}, their service's name: give it any roles and pull secrets of {old}"
    to_do = "" if old == "default" else f". Then copy it into the input, and write serviceAccountName: {name} there"
    yield Note(document.source, "serviceAccountName", text + to_do, needs_action=bool(to_do))
    if not inventory.find("ServiceAccount", name, document.namespace):
        yield Manifest(dump(document.neighbor("ServiceAccount", name)))


def _move_secrets(document: Document, data: Tree) -> Iterator[Note]:
    """Let environment variables take their secrets from a Secret."""
    for container in containers_of(data):
        secret = f"{document.name}-{text_at(container, 'name')}-env"
        for variable in list_at(container, "env"):
            name = text_at(variable, "name")
            if "value" in dict(secrets_in(variable)):
                del variable["value"]
                variable["valueFrom"] = {"secretKeyRef": {"name": secret, "key": name}}
                text = f"a secret is never printed: create the Secret {secret} with these keys"
                yield Note(document.source, name, f"{text}, and then copy the printed valueFrom to the input")
