"""The setting `apiGateways` for the Gateways and routes of the Kubernetes Gateway API."""

import re
from collections.abc import Iterator, Sequence
from fnmatch import fnmatchcase
from itertools import product

from consul_cluster.addons.gateways.names import gateway_service
from consul_cluster.cli.convert.chart_pods import GATEWAY_GROUP, Mesh
from consul_cluster.cli.convert.documents import Document
from consul_cluster.cli.convert.gateway_guards import Attached, ServiceGuards, listener_guards, network_guards
from consul_cluster.cli.convert.inventory import Inventory
from consul_cluster.cli.convert.outcomes import Carried, Note, Outcome
from consul_cluster.cli.convert.trees import Tree, at, leaves, list_at, map_at, text_at

# What the setting can express, as PATH=VALUE.
_OF_GATEWAY = re.compile(
    r"gatewayClassName=|listeners\.\d+\.((name|port|protocol|hostname)=|allowedRoutes\.namespaces\.from=(All|Same)"
    r"|tls\.(mode=Terminate|certificateRefs\.0\.))|infrastructure\.labels\."
)
_OF_RULE = re.compile(
    r"name=|backendRefs\.0\.((name|namespace|port|group)=|kind=Service|weight=[1-9])"
    r"|matches\.\d+\.path\.(value=|type=PathPrefix)"
)
_ROUTE_KINDS = {"HTTP": "HTTPRoute", "HTTPS": "HTTPRoute", "TCP": "TCPRoute"}

# Annotations of tools, which do not change a Gateway's Service.
_OF_TOOLS = re.compile(r"[^/]*$|[\w.-]*((argoproj|fluxcd|kubectl\.kubernetes)\.io|helm\.sh|consul\.hashicorp\.com)/")

# The classes that HashiCorp's chart creates.
_CHART_CLASSES = ("consul", "consul-api-gateway")


def is_consul_gateway(document: Document, inventory: Inventory) -> bool:
    """Return whether an object is a Gateway of the chart."""
    name = text_at(document.data, "spec", "gatewayClassName")
    found = inventory.find("GatewayClass", name)
    return document.kind == "Gateway" and "consul" in (text_at(found.data, "spec", "controllerName") if found else name)


def left_out(document: Document, inventory: Inventory) -> list[Note] | None:
    """Return the notes for an object of the Gateway API that may be only for the chart's gateways; otherwise None."""
    if document.group != GATEWAY_GROUP or document.kind == "Gateway":
        return [] if is_consul_gateway(document, inventory) else None
    parents = [_referred(document, map_at(each), inventory) for each in list_at(document.data, "spec", "parentRefs")]
    is_other = document.kind == "GatewayClass" and "consul" not in text_at(document.data, "spec", "controllerName")
    if is_other or not all(is_consul_gateway(each, inventory) for each in parents if each):
        return None
    text = "left out, because the stack does not read this object: if another gateway needs it, apply your own file"
    if not all(parents):
        return [Note(document.source, "spec.parentRefs", f"{text}; otherwise pass its Gateway too")]
    needs_action = not document.kind.startswith(("Reference", "GatewayClass"))
    return [] if parents else [Note(document.source, "", text, needs_action)]


def gateway_name(gateway: Document) -> str:
    """Return a Gateway's key in the setting, which has at most 16 characters. The stack appends `-gateway`."""
    return gateway.name.removesuffix("-gateway")[:16].rstrip("-")


def _referred(document: Document, reference: Tree, inventory: Inventory) -> Document | None:
    """Return the object that a route's parent or a policy's target names, if the files have it."""
    kind, name = text_at(reference, "kind") or "Gateway", text_at(reference, "name")
    found = inventory.find(kind, name, text_at(reference, "namespace") or document.namespace)
    # A guard must not be lost because --namespace is not where people apply the files.
    return found or (inventory.find(kind, name) if document.kind == "GatewayPolicy" else None)


def _attached(inventory: Inventory, *keys: str) -> Attached:
    """Return the objects that refer to each object by these keys of their spec, each with its references."""
    found: Attached = {}
    for document, key in product(inventory.objects, keys):
        for reference in map(map_at, list_at(document.data, "spec", key) or [at(document.data, "spec", key)]):
            if reference and (target := _referred(document, reference, inventory)):
                found.setdefault(target, {}).setdefault(document, []).append(reference)
    return found


class Gateways:
    """Converts the Gateways. `namespace` is the stack's, and `public` collects the services behind the listeners."""

    def __init__(self, mesh: Mesh, guards: ServiceGuards, namespace: str) -> None:
        self._inventory, self._mesh, self._guards, self._namespace = mesh.inventory, mesh, guards, namespace
        self._routes = _attached(mesh.inventory, "parentRefs")
        self._policies = _attached(mesh.inventory, "targetRef", "targetRefs")
        self.public: set[str] = set()

    def convert(self, gateways: Sequence[Document], values: Tree) -> Iterator[Outcome]:
        """Yield a part of the setting for each listener that has routes and loses no guard."""
        first = {gateway_name(each): each for each in reversed(gateways)}
        for gateway in gateways:
            source, name, routes = gateway.source, gateway_name(gateway), self._routes.get(gateway, {})
            if first[name] is not gateway:
                yield Note(source, "", f"left out with its routes, because another Gateway becomes {name}: rename one")
                continue
            yield from _gateway_notes(gateway)
            for route, references in routes.items():
                yield from _route_notes(route, references, gateway)
            service_type, reason = _service_type(gateway, self._inventory, values)
            if reason:
                yield Note(source, "", f"the gateway's Service gets the type ClusterIP, because {reason}")
            for index, listener in enumerate(list_at(gateway.data, "spec", "listeners")):
                yield from self._listener(gateway, f"spec.listeners.{index}", map_at(listener), service_type)

    def _listener(self, gateway: Document, key: str, listener: Tree, service_type: str) -> Iterator[Outcome]:
        source, name, guards = gateway.source, gateway_name(gateway), self._guards
        candidates = self._routes.get(gateway, {}).items()
        routes = [each for each, references in candidates if _attaches(each, references, gateway, listener)]
        # A listener may admit more routes by a selector of namespaces, which is not evaluated.
        guarding = [each for each, references in candidates if _chooses(each, references, listener)]
        targets = [target for route in routes for target in _targets(route, listener, self._mesh)]
        services, caller = guards.reached(each["service"] for each in targets), gateway_service(name)
        lost = [*listener_guards(gateway, listener, guarding, self._policies)]
        lost += [guard for service in services for guard in guards.lost(service)]
        if lost:
            text = "left out, because anybody could use its routes without this guard (docs/how-to/convert.md#gateways)"
            yield from (Note(source, key, f"{text}: {guard}") for guard in lost)
            return
        if not self._mesh.pods:
            yield Note(source, key, "left out, because no pod in the files is in the mesh: pass its services too")
            return
        tcp = text_at(listener, "protocol") == "TCP"
        if not targets or (tcp and targets[1:]):
            advice = "simplify its routes, or write it in apiGateways" if routes else "pass its routes too"
            yield Note(source, key, f"left out, because a listener needs HTTP routes or one TCP route: {advice}")
            return
        new: Tree = {"port": at(listener, "port")} | ({"service": services[0]} if tcp else {"routes": targets})
        for certificate in list_at(listener, "tls", "certificateRefs")[:1]:
            new["tlsSecret"] = text_at(certificate, "name")
            is_elsewhere = (text_at(certificate, "namespace") or gateway.namespace) != self._namespace
            text = f"the gateway reads its Secret in the cluster's namespace, {self._namespace}"
            advice = ": copy it there, and then write that namespace in certificateRefs" if is_elsewhere else ""
            yield Note(source, f"{key}.tls", text + advice, is_elsewhere)
        text = f"the Service is consul-{name}-gateway in the cluster's namespace, and may reach its routes' services"
        yield Note(source, "", text, needs_action=False)
        self.public.update(services)
        settings: Tree = {"apiGateways": {name: {"serviceType": service_type, "listeners": [new]}}}
        # If the settings refuse one of these entries, they refuse the listener with it.
        entries = {(each["Kind"], each["Name"]): each for own in services for each in guards.entries(own, caller)}
        settings |= {"configEntries": [*entries.values()]} if entries else {}
        yield Carried(source, key, settings, [text for each in (gateway, *routes) for text in each.comments])


def _gateway_notes(gateway: Document) -> Iterator[Note]:
    source, manual = gateway.source, "docs/how-to/addons/gateways.md"
    for path in _others(at(gateway.data, "spec"), _OF_GATEWAY):
        yield Note(source, f"spec.{path}", f"apiGateways has no such key: see {manual}")
    for key in ("metadata.labels", "metadata.annotations", "spec.infrastructure.labels"):
        if at(gateway.data, *key.split(".")):
            yield Note(source, key, "a gateway has no labels or annotations", needs_action=False)
    for key in (key for key in map_at(gateway.data, "metadata", "annotations") if not _OF_TOOLS.match(key)):
        yield Note(source, key, f"if the gateway's Service needs this annotation, set serviceMetadata ({manual})")


def _route_notes(route: Document, references: Sequence[Tree], gateway: Document) -> Iterator[Note]:
    listeners = list_at(gateway.data, "spec", "listeners")
    admitting = [listener for listener in listeners if _attaches(route, references, gateway, listener)]
    for key in (key for key in ("labels", "annotations") if at(route.data, "metadata", key)):
        yield Note(route.source, f"metadata.{key}", "a route has no labels or annotations", needs_action=False)
    for index, host in enumerate(map(text_at, list_at(route.data, "spec", "hostnames"))):
        if admitting and not any(_covers(listener, host) for listener in admitting):
            yield Note(route.source, f"spec.hostnames.{index}", "no listener has this host: write it in apiGateways")
    if not admitting:
        yield Note(route.source, "", "no listener for HTTP or TCP admits the route: write it in apiGateways")
    text = (
        "a rule with more than a prefix and a Service is left out, so a shorter prefix gets its requests: write an "
        "http-route (docs/how-to/addons/gateways.md)"
    )
    for index, rule in enumerate(list_at(route.data, "spec", "rules")):
        yield from (Note(route.source, f"spec.rules.{index}.{path}", text) for path in _others(rule, _OF_RULE))


def _service_type(gateway: Document, inventory: Inventory, values: Tree) -> tuple[str, str]:
    """Return the type of a Gateway's Service. If it is ClusterIP as a precaution, also return why, and what to do."""
    name = text_at(gateway.data, "spec", "gatewayClassName")
    found = inventory.find("GatewayClass", name)
    if config := found and inventory.find("GatewayClassConfig", text_at(found.data, "spec", "parametersRef", "name")):
        wanted = text_at(config.data, "spec", "serviceType") or "ClusterIP"
    elif name in _CHART_CLASSES:
        wanted = text_at(values, "connectInject", "apiGateway", "managedGatewayClass", "serviceType") or "LoadBalancer"
    else:
        return "ClusterIP", "the class may be private: pass the GatewayClass and GatewayClassConfig too"
    if wanted != "ClusterIP" and (guards := ", ".join(network_guards(gateway, inventory))):
        return "ClusterIP", f"the stack does not keep {guards}: restrict callers in another way, and set serviceType"
    return wanted, ""


def _others(value: object, known: re.Pattern[str]) -> list[str]:
    found = ((".".join(keys), text_at(leaf)) for keys, leaf in leaves(value, in_lists=True))
    return [path for path, text in found if text and not known.match(f"{path}={text}")]


def _attaches(route: Document, references: Sequence[Tree], gateway: Document, listener: Tree) -> bool:
    admitted = route.namespace == gateway.namespace or text_at(listener, "allowedRoutes", "namespaces", "from") == "All"
    return admitted and _chooses(route, references, listener)


def _chooses(route: Document, references: Sequence[Tree], listener: Tree) -> bool:
    chosen = any(
        at(each, "sectionName") in (None, at(listener, "name")) and at(each, "port") in (None, at(listener, "port"))
        for each in references
    )
    return chosen and route.kind == _ROUTE_KINDS.get(text_at(listener, "protocol"))


def _covers(listener: Tree, host: str) -> bool:
    return fnmatchcase(host, text_at(listener, "hostname") or "*")


def _targets(route: Document, listener: Tree, mesh: Mesh) -> Iterator[Tree]:
    own = text_at(listener, "hostname")
    hosts = [*map(text_at, list_at(route.data, "spec", "hostnames"))] or [own]
    for rule in list_at(route.data, "spec", "rules"):
        paths = [text_at(match, "path", "value") or "/" for match in list_at(rule, "matches")] or ["/"]
        for backend in () if _others(rule, _OF_RULE) else list_at(rule, "backendRefs"):
            service = _service(route, backend, mesh)
            for host in (each for each in hosts if _covers(listener, each)):
                yield from ({**({"host": host} if host else {}), "path": path, "service": service} for path in paths)


def _service(route: Document, backend: Tree, mesh: Mesh) -> str:
    pod = mesh.by_service.get((text_at(backend, "namespace") or route.namespace, text_at(backend, "name")))
    return pod.names[0] if pod else text_at(backend, "name")
