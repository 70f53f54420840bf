"""The objects of the Consul cluster that the stack replaces, and the settings and notes that they give."""

import re
from collections.abc import Iterator, Sequence

from consul_cluster.addons.helm_values import CONFIG_SETTINGS
from consul_cluster.basics.identity import AGENT, PROJECT
from consul_cluster.cli.convert.agent_config import UNREADABLE, agent_config, config_volumes, is_agent
from consul_cluster.cli.convert.chart_pods import CHART_GROUP, GATEWAY_GROUP
from consul_cluster.cli.convert.copied_values import RESTRICTING_KEYS, copied, in_form_of
from consul_cluster.cli.convert.documents import Document
from consul_cluster.cli.convert.inventory import Inventory, pod_of
from consul_cluster.cli.convert.outcomes import Carried, Note, Outcome
from consul_cluster.cli.convert.stack_config import Fallback
from consul_cluster.cli.convert.trees import Tree, at, flag_at, leaves, list_at, map_at, text_at

# The kind of object that a key names, by the end of its path.
_USED = re.compile(
    r"(?P<ConfigMap>configMap(Ref|KeyRef)?\.name$)|(?P<Secret>(secretName|secret(Ref|KeyRef)?\.name)$)"
    r"|(?P<PersistentVolumeClaim>claimName$)|(?P<ServiceAccount>serviceAccount(Name)?$)"
)

# The longest chain is a workload, its ServiceAccount, a RoleBinding, and its Role.
_MOST_STEPS = 3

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


def agent_of(document: Document) -> Tree:
    """Return the container of a workload that runs a Consul agent; empty if there is none."""
    return next(filter(is_agent, map(map_at, list_at(pod_of(document.data), "spec", "containers"))), Tree())


def is_of_chart(document: Document) -> bool:
    """Return whether HashiCorp's or Bitnami's chart has rendered an object."""
    labels = map_at(document.data, "metadata", "labels")
    chart = text_at(labels, "helm.sh/chart") or text_at(labels, "chart")
    rendered = re.search(r"^# Source: (\S+/)?consul/templates/", document.text, re.MULTILINE)
    defines = document.kind == "CustomResourceDefinition" and document.name.endswith(CHART_GROUP)
    # A parent chart with the same name may have rules and routes.
    is_rule = document.group.endswith((CHART_GROUP, GATEWAY_GROUP))
    return bool(re.fullmatch(r"consul-(helm|\d.*)", chart) or rendered or defines) and not is_rule


def old_cluster(inventory: Inventory) -> set[Document]:
    """Return the old cluster's objects."""
    own = {each for each in inventory.objects if is_of_chart(each) or _runs_consul(each, inventory)}
    if not own:
        return own
    used = {each: {*used_by(each, inventory)} for each in inventory.objects}
    served = {each: {*_served(each, inventory)} for each in inventory.objects}
    for _ in range(_MOST_STEPS):
        shared = {found for each in used.keys() - own for found in used[each]}
        own |= {found for each in own for found in used[each] if found and found not in shared}
        own |= {each for each, found in served.items() if found and found <= own}
    return own | {*_volumes(own, inventory)}


def _runs_consul(document: Document, inventory: Inventory) -> bool:
    """Return whether a workload exists to run agents. An application may have one as a sidecar."""
    if not (agent := agent_of(document)):
        return False
    containers = list_at(pod_of(document.data), "spec", "containers")
    named = agent == containers[0] and "consul" in document.name
    return len(containers) == 1 or named or flag_at(agent_config(document, agent, inventory), "server")


def used_by(document: Document, inventory: Inventory) -> Iterator[Document | None]:
    """Yield the objects that an object needs."""
    for keys, value in leaves(map_at(document.data, "spec"), in_lists=True):
        if found := _USED.search(".".join(keys[-2:])):
            yield inventory.find(found.lastgroup or "", text_at(value), document.namespace)
    if role := map_at(document.data, "roleRef"):
        kind = text_at(role, "kind")
        yield inventory.find(kind, text_at(role, "name"), document.namespace if kind == "Role" else "")


def _served(document: Document, inventory: Inventory) -> Iterator[Document | None]:
    """Yield the objects for whose sake an object exists; None for one that the files do not have."""
    spec, namespace = map_at(document.data, "spec"), document.namespace
    if document.is_service:
        yield from inventory.selected(namespace, map_at(spec, "selector"))
    elif document.kind in ("PodDisruptionBudget", "NetworkPolicy", "PodMonitor"):
        yield from inventory.selected(namespace, map_at(spec.get("selector") or spec.get("podSelector"), "matchLabels"))
    elif document.kind == "Ingress":
        for keys, name in leaves(spec, in_lists=True):
            if keys[-2:] == ("service", "name") or keys[-1:] == ("serviceName",):
                yield inventory.find("Service", text_at(name), namespace)
    for each in list_at(document.data, "subjects"):
        yield inventory.find(text_at(each, "kind"), text_at(each, "name"), text_at(each, "namespace") or namespace)


def _volumes(own: set[Document], inventory: Inventory) -> Iterator[Document]:
    """Yield the claims of the agents, and the volumes that are reserved for one, or are named after one or Consul."""
    names = [re.escape(each.name) for each in own if each.kind == "PersistentVolumeClaim"]
    for each in own:
        claims = (text_at(claim, "metadata", "name") for claim in list_at(each.data, "spec", "volumeClaimTemplates"))
        names += [re.escape(f"{claim}-{each.name}-") + r"\d+" for claim in claims]
    for each in inventory.objects if names else ():
        claim = text_at(each.data, "spec", "claimRef", "name")
        named = each.kind == "PersistentVolume" and not claim and "consul" in each.name
        if named or (each.kind.startswith("PersistentVolume") and re.fullmatch("|".join(names), claim or each.name)):
            yield each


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
        # A chart renders about a hundred objects.
        key = f"the chart's {document.kind}" if is_of_chart(document) else f"{document.kind} {document.name}"
        yield Note(document.file, key, "left out, because they belong to the old Consul cluster", needs_action=False)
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
    yield Note(source, "", "left out, because this workload runs Consul: move its data (docs/how-to/migration.md)")
    if workload.namespace == AGENT:
        yield Carried(source, "", {"namespace": PROJECT}, [f"# The old cluster uses the namespace {AGENT}."])
    missing = [name for name, found in config_volumes(workload, agent, inventory) if not (found or files)]
    text = "this volume may have the datacenter and the domain: pass the ConfigMap, or its files, such as server.json"
    yield from (Note(source, name, text) for name in missing)
    for keys, value in leaves(config) if config else ():
        if value in _OFF:
            yield Note(source, ".".join(keys), "empty or switched off, so the stack's defaults apply", False)
        elif (keys, value) != (("primary_datacenter",), config.get("datacenter")):
            # Only these groups have both keys of the stack and others.
            key = ".".join(keys[: 2 if keys[0] in ("connect", "telemetry", "performance") else 1])
            yield from _of_key(source, ".".join(keys) if ".".join(keys) in CONFIG_SETTINGS else key, value)
    replicas = at(workload.data, "spec", "replicas")
    if flag_at(config, "server") or flag_at(config, "dev") or "bootstrap_expect" in config:
        # Each server may have a workload of its own, with one replica.
        expected = int(text) if (text := text_at(config, "bootstrap_expect")).isdecimal() else 1
        yield Carried(source, "spec.replicas", {"serverReplicas": expected if replicas in (None, 1) else replicas})
        yield from _of_servers(workload, agent, has_volumes=has_volumes)
    elif workload.kind == "DaemonSet":
        yield Carried(source, "kind", {"clientKind": "DaemonSet"})
    elif replicas is not None and not missing:
        yield Carried(source, "spec.replicas", {"clientReplicas": replicas})
    yield Note(source, "", "the agents' other details are not carried over: see docs/reference/settings.md", False)


def _of_key(source: str, key: str, value: object) -> Iterator[Outcome]:
    if key == UNREADABLE:
        text = "a part of the agents' configuration is not plain JSON or HCL, and may have the datacenter: write it out"
        yield Note(source, "", text)
    elif key == "domain" and text_at(value).rstrip(".") == "cluster.local":
        yield Note(source, key, "Kubernetes has this domain, so Consul's names end in .consul: change all callers")
    elif key in CONFIG_SETTINGS and "$" in text_at(value):
        yield Note(source, key, f"the value is a variable that the files do not define: set {CONFIG_SETTINGS[key]}")
    elif key in CONFIG_SETTINGS:
        value = text_at(value).rstrip(".") if key == "domain" else value
        yield from copied(Carried(source, key, {}), CONFIG_SETTINGS[key], value)
    elif _OF_STACK.fullmatch(key):
        yield Note(source, key, "the stack configures this itself, with TLS, ACLs and gossip encryption", False)
    else:
        yield Note(source, key, "not carried over: remove the key, or look for a setting in docs/reference/settings.md")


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
            yield Note(source, "", "the Ingress exposes the old UI: in development, set ingressEnabled and ingressHost")
        else:
            ingress = {"ingressEnabled": True, "ingressHost": hosts[0]}
            yield Carried(source, "spec.rules", ingress | ({"ingressClass": name} if name else {}))
    elif text_at(spec, "type") in ("NodePort", "LoadBalancer") and "gateway" not in document.name:
        if restricted or not ports & {"8500", "8501", "http", "https"}:
            text = "this Service exposes the old cluster: see uiServiceType and serverAddresses"
            yield Note(source, "spec.type", f"{text} in docs/reference/settings.md")
        else:
            yield Carried(source, "spec.type", {"uiServiceType": spec["type"]})
