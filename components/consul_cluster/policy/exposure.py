"""Policy no-exposed-ui: in production, only named peers inside the Kubernetes cluster can reach the agents."""

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from consul_cluster.resources.consul.agent_config import GRPC_TLS_PORT, SERF_LAN_PORT, SERVER_RPC_PORT

from .clusters import DeclaredCluster, clusters
from .pods import agent_ports, containers, labels_of_pods, pod_spec
from .resources import Resource, Violation
from .selectors import has_labels, selects
from .values import UNKNOWN, dig, mapping, sequence

# By kind of route: the list below `spec`, and the list in each of its items that names the Services.
_ROUTES = {
    # https://gateway-api.sigs.k8s.io/reference/spec/
    **dict.fromkeys(("GRPCRoute", "HTTPRoute", "TCPRoute", "TLSRoute", "UDPRoute"), ("rules", "backendRefs")),
    # https://doc.traefik.io/traefik/reference/routing-configuration/kubernetes/crd/http/ingressroute/
    **dict.fromkeys(("IngressRoute", "IngressRouteTCP", "IngressRouteUDP"), ("routes", "services")),
}

# More addresses than the largest private networks, 10.0.0.0/8 and fc00::/7, have.
_ALL_ADDRESSES = re.compile(r".*/[0-6]")

# A namespace that no rule names. A pod without labels represents all pods.
_ANY_NAMESPACE = {"kubernetes.io/metadata.name": "any"}

_INSTEAD = "Reach the UI with `kubectl port-forward` instead."


def exposed_ui(stack: Sequence[Resource]) -> Iterator[Violation]:
    """Yield what opens the agents of a production cluster: Services, routes, node ports and NetworkPolicies."""
    for cluster in clusters(stack):
        if cluster.production:
            yield from _open_services(cluster)
            yield from _open_routes(cluster)
            yield from _open_pods(cluster)
            yield from _open_networks(cluster)


def _services(cluster: DeclaredCluster) -> Sequence[Resource]:
    """Return the Services that select a cluster's agents, inside and outside the component."""
    return [
        service
        for service in cluster.in_namespace("Service")
        if (selector := mapping(service.get("spec", "selector")))
        and any(has_labels(labels, selector) for agents in cluster.agents for labels in labels_of_pods(agents))
    ]


def _open_services(cluster: DeclaredCluster) -> Iterator[Violation]:
    for service in _services(cluster):
        kind = service.get("spec", "type")
        if kind in ("LoadBalancer", "NodePort") and not _is_for_agents(service, cluster):
            yield Violation(
                service,
                f"spec.type {kind} opens Consul's agents to the outside",
                f"ClusterIP, because ConsulCluster {cluster.name} is for production",
                _INSTEAD,
            )
        if addresses := sequence(service.get("spec", "externalIPs")):
            yield Violation(
                service,
                f"spec.externalIPs ({len(addresses)}) open Consul's agents to the outside",
                "none in production",
                _INSTEAD,
            )


def _is_for_agents(service: Resource, cluster: DeclaredCluster) -> bool:
    """Return whether a Service leads only to ports that need a certificate or the gossip key, or are for peers."""
    allowed = {SERVER_RPC_PORT, SERF_LAN_PORT, *([GRPC_TLS_PORT] if cluster.component.get("peers") else [])}
    numbers = {
        dig(port, "name"): dig(port, "containerPort") for agents in cluster.agents for port in agent_ports(agents)
    }
    targets = [dig(port, "targetPort") or dig(port, "port") for port in sequence(service.get("spec", "ports"))]
    return bool(targets) and {numbers.get(target, target) for target in targets} <= allowed


def _open_routes(cluster: DeclaredCluster) -> Iterator[Violation]:
    names = {service.name for service in _services(cluster)} | {f"{cluster.name}-ui"}
    aliases = {
        _host(service.namespace, service.name): str(service.get("spec", "externalName")).partition(".svc")[0]
        for service in cluster.stack
        if service.kind == "Service" and service.get("spec", "type") == "ExternalName"
    }
    for resource in cluster.stack:
        hosts = [_followed(host, aliases) for host in _backends(resource)]
        # The name of a pod may precede that of its Service.
        reached = {
            name for name in names for host in hosts if f".{host}".endswith(f".{_host(cluster.namespace, name)}")
        }
        for name in sorted(reached):
            yield Violation(
                resource,
                f"leads from the outside to Consul's Service {name}",
                f"no {resource.kind} to Consul's agents in production",
                f"Remove it; if a ConsulCluster creates it, set ingressEnabled to false. {_INSTEAD}",
            )


def _host(namespace: Any, service: Any) -> str:
    """Return the DNS name of a Service without the part that all Services share: `.svc.cluster.local`."""
    return f"{service}.{namespace}"


def _followed(host: str, aliases: Mapping[str, str]) -> str:
    """Return the host to which a Service leads, maybe through several Services of type ExternalName."""
    for _ in aliases:
        host = aliases.get(host, host)
    return host


def _backends(resource: Resource) -> Iterator[str]:
    """Yield the host of each Service to which an Ingress or a route leads."""
    if resource.kind == "Ingress":
        rules = sequence(resource.get("spec", "rules"))
        backends = [resource.get("spec", "defaultBackend")]
        backends += [dig(path, "backend") for rule in rules for path in sequence(dig(rule, "http", "paths"))]
        yield from (_host(resource.namespace, dig(backend, "service", "name")) for backend in backends)
    elif resource.kind == "Route":  # of OpenShift
        for backend in [resource.get("spec", "to"), *sequence(resource.get("spec", "alternateBackends"))]:
            yield _host(resource.namespace, dig(backend, "name"))
    elif resource.kind in _ROUTES:
        rules, backends = _ROUTES[resource.kind]
        for rule in sequence(resource.get("spec", rules)):
            for backend in sequence(dig(rule, backends)):
                yield _host(dig(backend, "namespace") or resource.namespace, dig(backend, "name"))


def _open_pods(cluster: DeclaredCluster) -> Iterator[Violation]:
    for agents in cluster.agents:
        if pod_spec(agents, "hostNetwork") is True:
            yield Violation(
                agents, "hostNetwork opens Consul's ports on the nodes", "hostNetwork false in production", _INSTEAD
            )
        for container in containers(agents):
            ports = [dig(port, "hostPort") for port in sequence(dig(container.properties, "ports"))]
            for port in (port for port in ports if isinstance(port, int) and port):
                yield Violation(
                    agents,
                    f"hostPort {port} of container {container.name} opens a port of Consul on the nodes",
                    "no hostPort in production",
                    _INSTEAD,
                )


def _open_networks(cluster: DeclaredCluster) -> Iterator[Violation]:
    """Yield NetworkPolicies that open ports of Consul to all pods of the Kubernetes cluster, or to all addresses."""
    for policy in cluster.in_namespace("NetworkPolicy"):
        # Without a selector, a NetworkPolicy selects all pods, but a patch does not change the selector.
        selector: Any = policy.get("spec", "podSelector") or (None if policy.patch else {})
        selected = [
            agents
            for agents in cluster.agents
            if any(selects(selector, labels, if_unknown=False) for labels in labels_of_pods(agents))
        ]
        rules = sequence(policy.get("spec", "ingress"))
        if any(_for_everybody(rule) and _opens_consul(rule, agents) for rule in rules for agents in selected):
            yield Violation(
                policy,
                "lets everybody call Consul's agents",
                "only named peers in production",
                "Remove the rule. List the namespaces that use Consul in clientNamespaces of the ConsulCluster.",
            )


def _for_everybody(rule: Any) -> bool:
    """Return whether a rule has a peer that includes everybody, or no peers, which means the same."""
    peers = dig(rule, "from")
    return peers is not UNKNOWN and (not peers or any(map(_is_everybody, sequence(peers))))


def _is_everybody(peer: Any) -> bool:
    if _ALL_ADDRESSES.fullmatch(str(dig(peer, "ipBlock", "cidr"))):
        return True
    pods: Any = dig(peer, "podSelector") or {}
    return selects(dig(peer, "namespaceSelector"), _ANY_NAMESPACE, if_unknown=False) and selects(
        pods, {}, if_unknown=False
    )


def _opens_consul(rule: Any, agents: Resource) -> bool:
    """Return whether a rule opens a port of Consul's container. Anybody may call other containers of its pods."""
    allowed = dig(rule, "ports")
    return not allowed or any(_includes(item, port) for item in sequence(allowed) for port in agent_ports(agents))


def _includes(allowed: Any, port: Any) -> bool:
    """Return whether an item of a rule's `ports`, which may be a range or a name, includes a container's port."""
    first, last = dig(allowed, "port"), dig(allowed, "endPort")
    if isinstance(first, int):
        return dig(port, "containerPort") in range(first, (last if isinstance(last, int) else first) + 1)
    return first in (None, dig(port, "name"))
