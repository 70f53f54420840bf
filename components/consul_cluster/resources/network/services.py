"""The Services through which pods reach the agents."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

import pulumi
from pulumi_kubernetes.core.v1 import Service, ServicePortArgsDict, ServiceSpecArgsDict
from pulumi_kubernetes.core.v1.outputs import ServiceSpec
from pulumi_kubernetes.meta.v1 import ObjectMetaArgsDict

from consul_cluster.basics.identity import CLIENT, DAEMON_SET, SERVER
from consul_cluster.basics.naming import Naming
from consul_cluster.resources.consul.agent_config import (
    DNS_PORT,
    GRPC_TLS_PORT,
    HTTPS_PORT,
    SERF_LAN_PORT,
    SERVER_RPC_PORT,
)
from consul_cluster.resources.contribution import Contribution
from consul_cluster.resources.kubernetes.annotations import SKIP_AWAIT, has_address
from consul_cluster.resources.kubernetes.cluster import Cluster
from consul_cluster.resources.kubernetes.lint_waivers import SELECTOR_WAIVER
from consul_cluster.resources.kubernetes.metadata import with_extra
from consul_cluster.resources.kubernetes.protection import protected
from consul_cluster.settings import CoreSettings, ObjectMetadata, Problem
from consul_cluster.settings.problems import NOT_SHOWN
from consul_cluster.settings.validation_errors import as_path

# The StatefulSet controller sets this label on each pod.
POD_NAME_LABEL = "statefulset.kubernetes.io/pod-name"

GRPC_SERVICE_PORT: ServicePortArgsDict = {"name": "grpc-tls", "port": GRPC_TLS_PORT}
_API_PORTS: list[ServicePortArgsDict] = [{"name": "https", "port": HTTPS_PORT}, GRPC_SERVICE_PORT]

# By name, the ports at which other agents call a client, and a server.
_GOSSIP_PORTS: dict[str, ServicePortArgsDict] = {
    "serf-lan": {"port": SERF_LAN_PORT},
    "serf-lan-udp": {"port": SERF_LAN_PORT, "protocol": "UDP"},
}
_MEMBER_PORTS: dict[str, ServicePortArgsDict] = {"rpc": {"port": SERVER_RPC_PORT}, **_GOSSIP_PORTS}

# Some clusters have only a few hundred addresses for Services. Further clients advertise the address of their pod.
_MOST_CLIENT_SERVICES = 100

# How long a caller keeps its client after its last new connection: the most that Kubernetes allows.
_AFFINITY_SECONDS = 86400


def pod_port(name: str, *, load_balanced: bool) -> str:
    """Return the name that a port of an agent has in its pod.

    The ports for other agents have other names if servers advertise load balancers' addresses. Each Service finds
    ports by name, so only the advertised address answers. If the old address still answered, the other agents would not
    accept the new one: docs/adr/0034-port-names-tie-a-server-to-one-address.md.
    """
    return f"lb-{name}" if load_balanced and name in _MEMBER_PORTS else name


@dataclass(frozen=True)
class Services:
    """`servers` and `clients` are headless, so each agent has a DNS name. The other Services have one address each.

    With a DaemonSet, `clients` has one address too, which leads to the client on the caller's node.
    `by_server` has one Service for each server, by the server's name. A server advertises the address of its Service.
    With `serverAddresses`, it advertises that of its Service in `load_balanced`. `by_client` is the same for clients
    that keep their address. `client_api` leads each caller to one client.
    """

    servers: Service
    clients: Service
    by_server: Mapping[str, Service]
    by_client: Mapping[str, Service]
    client_api: Service
    load_balanced: Mapping[str, Service]
    ui: Service


def create_services(cluster: Cluster, added: Contribution, opts: pulumi.ResourceOptions) -> Services:
    """Create the Services of a cluster: one for each agent that keeps its address, and others for groups of agents.

    `pulumi up` need not wait for their endpoints: the health check waits for the agents. Waiting can also do harm:
    after an update of a headless Service, the provider can save the Service's previous version from its cache.
    """
    naming, settings = cluster.naming, cluster.settings
    servers = Service(
        naming.name,
        metadata=service_metadata(cluster, naming.name, SERVER, SKIP_AWAIT),
        spec={
            # A server is ready only with a leader, so servers must find each other before they are ready.
            "publish_not_ready_addresses": True,
            "ports": [*_API_PORTS, *({"name": name, **port} for name, port in _MEMBER_PORTS.items())],
            "cluster_ip": "None",
            "selector": naming.labels(SERVER),
        },
        opts=opts,
    )
    by_server = {pod: _create_own(cluster, SERVER, pod, opts) for pod in naming.server_pods(settings.server_replicas)}
    by_client = {pod: _create_own(cluster, CLIENT, pod, opts) for pod in _stable_clients(naming, settings)}
    to_clients: ServiceSpecArgsDict = {"selector": naming.labels(CLIENT), "ports": _API_PORTS}
    if settings.client_kind == DAEMON_SET:
        to_clients["internal_traffic_policy"] = "Local"
    else:
        to_clients["cluster_ip"] = "None"
    clients = Service(
        naming.clients,
        metadata=service_metadata(cluster, naming.clients, CLIENT, SKIP_AWAIT),
        spec=to_clients,
        opts=opts,
    )
    ui = _create_ui(cluster, opts)
    client_api = _create_client_api(cluster, added, opts)
    balanced = _create_load_balanced(cluster, added, opts)
    return Services(servers, clients, by_server, by_client, client_api, balanced, ui)


def dns_host(service: ServiceSpec) -> str:
    """Return the DNS Service's address. Kubernetes assigns it, so it is unknown in the preview of a new cluster."""
    return service.cluster_ip or "(assigned by Kubernetes)"


def coredns_block(cluster: Cluster, dns: Service) -> pulumi.Output[str]:
    """Return the server block for a Corefile. Without the plugin `cache`, answers are as fresh as Consul's own."""
    domain = cluster.settings.domain
    return dns.spec.apply(lambda spec: f"{domain}:53 {{\n    forward . {dns_host(spec)}\n}}\n")


def unknown_services(naming: Naming, settings: CoreSettings, others: Sequence[str]) -> Iterator[Problem]:
    """Yield a problem if `service_metadata` has a name that is neither a Service here nor in `others`. Pure."""
    servers = naming.server_pods(settings.server_replicas)
    names = [
        *(naming.name, naming.clients, naming.client_api, naming.dns_service, naming.ui_service),
        *servers,
        *(map(_load_balancer, servers) if settings.server_addresses else ()),
        *_stable_clients(naming, settings),
        *others,
    ]
    if unknown := [name for name in settings.service_metadata if name not in names]:
        reason = f"the cluster has no such Service; it has {', '.join(names)}"
        yield settings.problem("service_metadata", NOT_SHOWN, reason, as_path(unknown[0]))


def _stable_clients(naming: Naming, settings: CoreSettings) -> Sequence[str]:
    """Return the names of the clients that have a Service of their own."""
    return naming.client_pods(min(settings.client_replicas, _MOST_CLIENT_SERVICES) if settings.stable_clients else 0)


def _load_balancer(server: str) -> str:
    return f"{server}-lb"


def _create_own(cluster: Cluster, component: str, pod: str, opts: pulumi.ResourceOptions) -> Service:
    """Create the Service whose address an agent advertises."""
    ports = _MEMBER_PORTS if component == SERVER else _GOSSIP_PORTS
    spec: ServiceSpecArgsDict = {
        "publish_not_ready_addresses": True,
        "ports": [*_API_PORTS, *_named_ports(ports, load_balanced=False)],
        "selector": _pod_of(cluster, component, pod),
    }
    # Kubernetes assigns the address. A Service that somebody has deleted gets its old one back, because Raft and gossip
    # know the agent by it.
    if address := cluster.update.addresses.get(pod):
        spec["cluster_ip"] = address
    opts = pulumi.ResourceOptions.merge(opts, pulumi.ResourceOptions(ignore_changes=["spec.clusterIP"]))
    return Service(
        pod, metadata=service_metadata(cluster, pod, component, SKIP_AWAIT | SELECTOR_WAIVER), spec=spec, opts=opts
    )


def _create_ui(cluster: Cluster, opts: pulumi.ResourceOptions) -> Service:
    """Create the Service for the web UI and the servers' API."""
    name, settings = cluster.naming.ui_service, cluster.settings
    spec: ServiceSpecArgsDict = {
        "selector": cluster.naming.labels(SERVER),
        "ports": [{"name": "https", "port": HTTPS_PORT, "target_port": "https", "app_protocol": "https"}],
    }
    if settings.exposes_ui_service:
        spec["type"] = settings.ui_service_type
    return Service(name, metadata=service_metadata(cluster, name, SERVER, SKIP_AWAIT), spec=spec, opts=opts)


def create_dns_service(cluster: Cluster, opts: pulumi.ResourceOptions) -> Service:
    """Create the Service for DNS. If there are several clients, it leads each caller to one of them.

    That client has the caller's last answers when the servers are away. A server without a leader is not ready.

    `opts` must make it depend on the servers. A destroy then deletes it before them, which tells stop.sh not to wait.
    For the same reason, it is protected with them, and a lost one must come back before they restart.
    """
    naming, settings = cluster.naming, cluster.settings
    spec: ServiceSpecArgsDict = {
        "selector": naming.labels(),
        "ports": [
            {"name": "dns", "port": 53, "target_port": DNS_PORT, "protocol": "UDP"},
            {"name": "dns-tcp", "port": 53, "target_port": DNS_PORT, "protocol": "TCP"},
        ],
    }
    if settings.client_kind == DAEMON_SET or settings.client_replicas > 1:
        spec["selector"] = naming.labels(CLIENT)
        spec["session_affinity"] = "ClientIP"
    metadata = service_metadata(cluster, naming.dns_service, annotations=SKIP_AWAIT)
    opts = protected(opts, when=cluster.update.protects_data)
    return Service(naming.dns_service, metadata=metadata, spec=spec, opts=opts)


def _create_client_api(cluster: Cluster, added: Contribution, opts: pulumi.ResourceOptions) -> Service:
    """Create the Service that leads each caller to one client: only that client knows what the caller registers."""
    naming, settings = cluster.naming, cluster.settings
    spec: ServiceSpecArgsDict = {
        "selector": naming.labels(CLIENT),
        "ports": _API_PORTS,
        "session_affinity": "ClientIP",
        "session_affinity_config": {"client_ip": {"timeout_seconds": _AFFINITY_SECONDS}},
    }
    if settings.client_kind == DAEMON_SET and added.prefers_same_node:
        spec["traffic_distribution"] = "PreferSameNode"
    metadata = service_metadata(cluster, naming.client_api, CLIENT, SKIP_AWAIT)
    return Service(naming.client_api, metadata=metadata, spec=spec, opts=opts)


def _create_load_balanced(cluster: Cluster, added: Contribution, opts: pulumi.ResourceOptions) -> dict[str, Service]:
    """Create a Service of type LoadBalancer for each server, with the server's address in `serverAddresses`."""
    services: dict[str, Service] = {}
    servers = cluster.naming.server_pods(cluster.settings.server_replicas)
    grpc = [GRPC_SERVICE_PORT] if added.exposes_grpc else []
    for server, address in zip(servers, cluster.settings.server_addresses, strict=False):
        name = _load_balancer(server)
        services[server] = Service(
            name,
            metadata=service_metadata(cluster, name, SERVER, has_address(address) | SELECTOR_WAIVER),
            spec={
                "type": "LoadBalancer",
                "load_balancer_ip": address,
                # Keep the caller's address, which the NetworkPolicies check.
                "external_traffic_policy": "Local",
                "publish_not_ready_addresses": True,
                "selector": _pod_of(cluster, SERVER, server),
                "ports": [*_named_ports(_MEMBER_PORTS, load_balanced=True), *grpc],
            },
            opts=opts,
        )
    return services


def _named_ports(ports: Mapping[str, ServicePortArgsDict], *, load_balanced: bool) -> list[ServicePortArgsDict]:
    """Return the ports for other agents, which a Service finds in the pod by their names."""
    return [
        {"name": name, **port, "target_port": pod_port(name, load_balanced=load_balanced)}
        for name, port in ports.items()
    ]


def _pod_of(cluster: Cluster, component: str, pod: str) -> dict[str, str]:
    return cluster.naming.labels(component) | {POD_NAME_LABEL: pod}


def service_metadata(
    cluster: Cluster, name: str, component: str | None = None, annotations: Mapping[str, str] | None = None
) -> ObjectMetaArgsDict:
    """Return the metadata of a Service in the cluster's namespace, with what the settings add."""
    metadata = cluster.metadata(name, component)
    if annotations:
        metadata["annotations"] = annotations
    metadata = with_extra(metadata, cluster.settings.service_metadata.get(name, ObjectMetadata()))
    return with_extra(metadata, cluster.settings.extra_metadata.services)
