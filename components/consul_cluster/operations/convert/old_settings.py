"""The settings and the notes for the objects of the old cluster."""

import re
from collections.abc import Iterator, Sequence

from consul_cluster.addons.helm_values import CONFIG_SETTINGS
from consul_cluster.basics.identity import AGENT, PROJECT
from consul_cluster.operations.convert.agent_config import UNREADABLE, agent_config, unread_volumes
from consul_cluster.operations.convert.copied_values import RESTRICTING_KEYS, copied, in_form_of
from consul_cluster.operations.convert.documents import Document
from consul_cluster.operations.convert.inventory import Inventory, pod_of
from consul_cluster.operations.convert.old_cluster import agent_of, is_of_chart
from consul_cluster.operations.convert.outcomes import Carried, Note, Outcome
from consul_cluster.operations.convert.stack_config import Fallback
from consul_cluster.operations.convert.trees import Tree, at, flag_at, leaves, list_at, map_at, text_at

# Keys of an agent's configuration for which the stack has its own value.
_OF_STACK = re.compile(
    r"server|dev|bootstrap(_expect)?|(advertise|bind|client)(_addr)?|(retry_|start_|re)?join|retry_(interval|max)"
    r"|node(_name|_meta)?|(data|config)_(dir|file)|disable_(host_node_id|keyring_file|update_check)|ui(_config|_dir)?"
    r"|encrypt\w*|(ca|cert|key)_file|verify_\w+|tls|auto_(encrypt|reload_config)|acl\w*|addresses|ports|\w+_port"
    r"|autopilot|leave_on_terminate|skip_leave_on_interrupt|rejoin_after_leave|raft_protocol|check_update_interval"
    r"|enable_central_service_config|connect\.enabled|telemetry\.(prometheus_retention_time|disable_hostname)"
)

_INGRESS_CLASS = "kubernetes.io/ingress.class"

# Any other annotation of a Service or an Ingress may restrict its callers.
_HARMLESS = (_INGRESS_CLASS, "meta.helm.sh/")

# Most of these are Consul's defaults, which HashiCorp's chart writes out.
_OFF: tuple[object, ...] = (None, "", False, "false", [], {}, "disabled", -1)


def convert_old_cluster(
    own: set[Document], inventory: Inventory, files: Sequence[Document], values: Tree
) -> Iterator[Outcome]:
    """Yield the outcomes of the old cluster's objects. `files` are configuration files of its agents."""
    objects = [each for each in inventory.objects if each in own]
    volumes = (each.data for each in objects if each.kind == "PersistentVolume")
    has_volumes = any(not at(each, "metadata", "annotations", "pv.kubernetes.io/provisioned-by") for each in volumes)
    for document in objects:
        if agent := agent_of(document):
            yield from _of_agents(document, agent, inventory, files, has_volumes=has_volumes)
            continue
        text = "left out, because they belong to the old Consul cluster"
        # A chart renders about a hundred objects.
        key = f"the chart's {document.kind}" if is_of_chart(document) else f"{document.kind} {document.name}"
        yield Note(document.file, key, text, needs_action=False)
        # The values say more about the chart's objects.
        if not (is_of_chart(document) and values):
            yield from _of_ui(document)
        if is_of_chart(document) and document.kind == "Deployment" and not values:
            text = "only the chart's values say what this Deployment does: pass the output of helm get values too"
            yield Note(document.source, "", text)
    if not any(map(agent_of, objects)):
        text = "left out, because the file configures a Consul agent: pass the agent's workload too"
        yield from (Note(each.file, "", text, needs_action=False) for each in files)


def _of_agents(
    workload: Document, agent: Tree, inventory: Inventory, files: Sequence[Document], *, has_volumes: bool
) -> Iterator[Outcome]:
    source, config = workload.source, agent_config(workload, agent, inventory, files)
    yield Note(
        source, "", "left out, because this workload runs Consul itself: move its data (docs/how-to/migration.md)"
    )
    if workload.namespace == AGENT:
        yield Carried(source, "", {"namespace": PROJECT}, [f"# The old cluster uses the namespace {AGENT}."])
    missing = [] if files else unread_volumes(workload, agent, inventory)
    text = "this volume may have the datacenter and the domain: pass the ConfigMap, or its files, such as server.json"
    yield from (Note(source, name, text) for name in missing)
    for keys, value in leaves(config) if config else ():
        if value in _OFF:
            text = "empty or switched off, so the stack's defaults apply"
            yield Note(source, ".".join(keys), text, needs_action=False)
        elif (keys, value) != (("primary_datacenter",), config.get("datacenter")):
            # Only these groups have both keys of the stack and others.
            key = ".".join(keys[: 2 if keys[0] in ("connect", "telemetry", "performance") else 1])
            yield from _of_key(source, ".".join(keys) if ".".join(keys) in CONFIG_SETTINGS else key, value)
    replicas = at(workload.data, "spec", "replicas")
    if flag_at(config, "server") or flag_at(config, "dev") or "bootstrap_expect" in config:
        yield Carried(source, "spec.replicas", {"serverReplicas": _server_count(replicas, config)})
        yield from _of_servers(workload, agent, has_volumes=has_volumes)
    elif workload.kind == "DaemonSet":
        yield Carried(source, "kind", {"clientKind": "DaemonSet"})
    elif replicas is not None and not missing:
        yield Carried(source, "spec.replicas", {"clientReplicas": replicas})
    text = "other details of the agents' pods are not carried over: see docs/reference/settings.md"
    yield Note(source, "", text, needs_action=False)


def _server_count(replicas: object, config: Tree) -> object:
    """Return the number of servers. Each may have a workload of its own, with one replica."""
    if replicas not in (None, 1):
        return replicas
    return int(expected) if (expected := text_at(config, "bootstrap_expect")).isdecimal() else 1


def _of_key(source: str, key: str, value: object) -> Iterator[Outcome]:
    if key == UNREADABLE:
        text = "a part of the agents' configuration is not plain JSON or HCL, and may have the datacenter: write it out"
        yield Note(source, "", text)
    elif key == "domain" and text_at(value).rstrip(".") == "cluster.local":
        text = "Kubernetes has this domain, so Consul's names end in .consul: change them in all callers"
        yield Note(source, key, text)
    elif key in CONFIG_SETTINGS and "$" in text_at(value):
        yield Note(source, key, f"the value is a variable that the files do not define: set {CONFIG_SETTINGS[key]}")
    elif key in CONFIG_SETTINGS:
        value = text_at(value).rstrip(".") if key == "domain" else value
        yield from copied(Carried(source, key, {}), CONFIG_SETTINGS[key], value)
    elif _OF_STACK.fullmatch(key):
        text = "the stack configures this itself, with TLS, ACLs and gossip encryption"
        yield Note(source, key, text, needs_action=False)
    else:
        text = "this key is not carried over: remove it, or look for a setting in docs/reference/settings.md"
        yield Note(source, key, text)


def _of_servers(workload: Document, agent: Tree, *, has_volumes: bool) -> Iterator[Outcome]:
    source, image = workload.source, text_at(agent, "image")
    if "bitnami" not in image:
        yield Fallback(source, "image", {"image": image})
    if resources := in_form_of("serverResources", map_at(agent, "resources")):
        yield Carried(source, "resources", {"serverResources": resources})
    for key in ("nodeSelector", "tolerations", "imagePullSecrets"):
        if value := at(pod_of(workload.data), "spec", key):
            yield Carried(source, key, {key: in_form_of(key, value)})
    key = "spec.volumeClaimTemplates"
    for claim in list_at(workload.data, "spec", "volumeClaimTemplates")[:1]:
        if size := text_at(claim, "spec", "resources", "requests", "storage"):
            yield Carried(source, key, {"storageSize": size})
        name = text_at(claim, "metadata", "annotations", "volume.beta.kubernetes.io/storage-class")
        if has_volumes:
            text = "the volumes stay with the old servers: set storageNodes, or a storageClass that creates volumes"
            yield Note(source, key, text)
        elif name := text_at(claim, "spec", "storageClassName") or name:
            yield Carried(source, key, {"storageClass": name})


def _of_ui(document: Document) -> Iterator[Outcome]:
    """Yield the settings for a Service or an Ingress that opens the UI, unless it may restrict the callers."""
    spec, source = map_at(document.data, "spec"), document.source
    ports = {text_at(port, key) for port in list_at(spec, "ports") for key in ("port", "targetPort", "name")}
    annotations = map_at(document.data, "metadata", "annotations")
    restricted = any(map(spec.get, RESTRICTING_KEYS)) or not all(key.startswith(_HARMLESS) for key in annotations)
    if document.kind == "Ingress":
        hosts = [text_at(rule, "host") for rule in list_at(spec, "rules")]
        name = text_at(spec, "ingressClassName") or text_at(annotations, _INGRESS_CLASS)
        if restricted or len(hosts) != 1 or not hosts[0] or spec.get("tls"):
            yield Note(
                source, "", "this Ingress exposes the old UI: in development, set ingressEnabled and ingressHost"
            )
        else:
            ingress = {"ingressEnabled": True, "ingressHost": hosts[0]}
            yield Carried(source, "spec.rules", ingress | ({"ingressClass": name} if name else {}))
    elif text_at(spec, "type") in ("NodePort", "LoadBalancer") and "gateway" not in document.name:
        if restricted or not ports & {"8500", "8501", "http", "https"}:
            text = "this Service exposes the old cluster: see uiServiceType and serverAddresses"
            yield Note(source, "spec.type", f"{text} in docs/reference/settings.md")
        else:
            yield Carried(source, "spec.type", {"uiServiceType": spec["type"]})
