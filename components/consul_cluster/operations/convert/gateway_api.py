"""The setting `apiGateways` for the Gateways and routes of the Kubernetes Gateway API."""

import re
from collections.abc import Iterator, Sequence
from fnmatch import fnmatchcase

from consul_cluster.operations.convert.chart_pods import MeshPod
from consul_cluster.operations.convert.documents import Document
from consul_cluster.operations.convert.outcomes import Carried, Note, Outcome
from consul_cluster.operations.convert.trees import Tree, at, leaves, list_at, text_at

GATEWAY_GROUP = "gateway.networking.k8s.io"

# What the setting can express, as PATH=VALUE.
_OF_GATEWAY = re.compile(
    r"gatewayClassName=|listeners\.\d+\.((name|port|protocol|hostname)=|allowedRoutes\.namespaces\.from=(All|Same)"
    r"|tls\.(mode=Terminate|certificateRefs\.0\.))"
)
_OF_RULE = re.compile(
    r"name=|backendRefs\.0\.((name|namespace|port|group)=|kind=Service|weight=[1-9])"
    r"|matches\.\d+\.path\.(value=|type=PathPrefix)"
)
_ROUTE_KINDS = {"HTTP": "HTTPRoute", "HTTPS": "HTTPRoute", "TCP": "TCPRoute"}


def is_consul_gateway(document: Document) -> bool:
    """Return whether an object is a Gateway of the chart."""
    return document.kind == "Gateway" and "consul" in text_at(document.data, "spec", "gatewayClassName")


def gateway_name(gateway: Document) -> str:
    """Return a Gateway's key in the setting, which has at most 16 characters. The stack appends `-gateway`."""
    return gateway.name.removesuffix("-gateway")[:16].rstrip("-")


def parents(route: Document, gateway: Document) -> list[Tree]:
    """Return a route's references to a Gateway."""
    return [
        each
        for each in list_at(route.data, "spec", "parentRefs")
        if (text_at(each, "name"), text_at(each, "namespace") or route.namespace) == (gateway.name, gateway.namespace)
    ]


def convert_gateway(
    gateway: Document, objects: Sequence[Document], pods: Sequence[MeshPod], values: Tree
) -> Iterator[Outcome]:
    """Yield a part of the setting for each listener that has routes."""
    source, name, listeners = gateway.source, gateway_name(gateway), list_at(gateway.data, "spec", "listeners")
    if next(each for each in objects if is_consul_gateway(each) and gateway_name(each) == name) is not gateway:
        yield Note(source, "", f"left out with its routes, because another Gateway also becomes {name}: rename one")
        return
    text = f"the Service is consul-{name}-gateway in the cluster's namespace, and may call the services of its routes"
    yield Note(source, "", text, needs_action=False)
    unknown = [f"spec.{path}" for path in _others(at(gateway.data, "spec"), _OF_GATEWAY)]
    unknown += [f"metadata.{key}" for key in ("labels", "annotations") if at(gateway.data, "metadata", key)]
    yield from (
        Note(source, path, "apiGateways has no such key: see docs/how-to/addons/gateways.md") for path in unknown
    )
    routes = [each for each in objects if parents(each, gateway)]
    for route in routes:
        admitting = [listener for listener in listeners if _attaches(route, gateway, listener)]
        for key in (key for key in ("labels", "annotations") if at(route.data, "metadata", key)):
            yield Note(route.source, f"metadata.{key}", "a route has no labels or annotations", needs_action=False)
        for index, host in enumerate(map(text_at, list_at(route.data, "spec", "hostnames"))):
            if admitting and not any(_covers(listener, host) for listener in admitting):
                yield Note(
                    route.source, f"spec.hostnames.{index}", "no listener has this host: write it in apiGateways"
                )
        if not admitting:
            yield Note(route.source, "", "no listener for HTTP or TCP admits the route: write it in apiGateways")
        for index, rule in enumerate(list_at(route.data, "spec", "rules")):
            text = (
                "a rule with more than a prefix and a Service is left out: write an http-route "
                "(docs/how-to/addons/gateways.md)"
            )
            yield from (Note(route.source, f"spec.rules.{index}.{path}", text) for path in _others(rule, _OF_RULE))
    service_type = text_at(values, "connectInject", "apiGateway", "managedGatewayClass", "serviceType")
    for index, listener in enumerate(listeners):
        key, attached = f"spec.listeners.{index}", [each for each in routes if _attaches(each, gateway, listener)]
        targets = [target for route in attached for target in _targets(route, listener, pods)]
        tcp = text_at(listener, "protocol") == "TCP"
        if not targets or (tcp and targets[1:]):
            yield Note(source, key, "left out, because a listener needs HTTP routes or one TCP route: pass them too")
            continue
        new: Tree = {
            "port": at(listener, "port"),
            **({"service": targets[0]["service"]} if tcp else {"routes": targets}),
        }
        for certificate in list_at(listener, "tls", "certificateRefs")[:1]:
            new["tlsSecret"] = text_at(certificate, "name")
            yield Note(source, f"{key}.tls", "the gateway runs in the cluster's namespace: copy the Secret there")
        setting = {name: {"serviceType": service_type or "LoadBalancer", "listeners": [new]}}
        yield Carried(
            source, key, {"apiGateways": setting}, [text for each in (gateway, *attached) for text in each.comments]
        )


def _others(value: object, known: re.Pattern[str]) -> list[str]:
    found = ((".".join(keys), text_at(leaf)) for keys, leaf in leaves(value, in_lists=True))
    return [path for path, text in found if text and not known.match(f"{path}={text}")]


def _attaches(route: Document, gateway: Document, listener: Tree) -> bool:
    admitted = route.namespace == gateway.namespace or text_at(listener, "allowedRoutes", "namespaces", "from") == "All"
    chosen = any(
        at(each, "sectionName") in (None, at(listener, "name")) and at(each, "port") in (None, at(listener, "port"))
        for each in parents(route, gateway)
    )
    return admitted and chosen and route.kind == _ROUTE_KINDS.get(text_at(listener, "protocol"))


def _covers(listener: Tree, host: str) -> bool:
    return fnmatchcase(host, text_at(listener, "hostname") or "*")


def _targets(route: Document, listener: Tree, pods: Sequence[MeshPod]) -> Iterator[Tree]:
    in_consul = {(each.namespace, each.name): pod.names[0] for pod in pods for each in pod.services}
    own = text_at(listener, "hostname")
    hosts = [*map(text_at, list_at(route.data, "spec", "hostnames"))] or [own]
    for rule in list_at(route.data, "spec", "rules"):
        paths = [text_at(match, "path", "value") or "/" for match in list_at(rule, "matches")] or ["/"]
        for backend in () if _others(rule, _OF_RULE) else list_at(rule, "backendRefs"):
            name = text_at(backend, "name")
            service = in_consul.get((text_at(backend, "namespace") or route.namespace, name), name)
            for host in (each for each in hosts if _covers(listener, each)):
                yield from ({**({"host": host} if host else {}), "path": path, "service": service} for path in paths)
