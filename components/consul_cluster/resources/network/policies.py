"""NetworkPolicies: deny all traffic except the connections that Consul needs.

`allowed_connections` lists each connection once. The NetworkPolicies of the caller and of the target follow from it.
"""

from collections.abc import Iterator, Sequence

import pulumi
from pulumi_kubernetes.networking.v1 import NetworkPolicy, NetworkPolicySpecArgsDict

from consul_cluster.basics.identity import CLIENT, DNS_NAMESPACE, SERVER
from consul_cluster.basics.naming import Naming
from consul_cluster.resources.consul.agent_config import (
    CLIENT_TLS_PORTS,
    DNS_PORT,
    HTTPS_PORT,
    SERF_LAN_PORT,
    SERVER_RPC_PORT,
    SERVER_TLS_PORTS,
)
from consul_cluster.resources.contribution import Contribution, workload_names
from consul_cluster.resources.kubernetes.cluster import Cluster
from consul_cluster.resources.kubernetes.connections import (
    ANYBODY,
    KUBERNETES_API,
    Connection,
    agent_pods,
    in_addresses,
    in_namespaces,
    openshift_dns,
    tcp,
    tcp_and_udp,
    with_labels,
    workload_pods,
)
from consul_cluster.settings import CoreSettings, port_of

# Kubernetes' DNS, and the address of the DNS cache that a node may have
# (https://kubernetes.io/docs/tasks/administer-cluster/nodelocaldns/).
_KUBERNETES_DNS = [*in_namespaces([DNS_NAMESPACE]), *in_addresses(["169.254.20.10"])]


def create_network_policies(
    cluster: Cluster, added: Contribution, opts: pulumi.ResourceOptions
) -> Sequence[NetworkPolicy]:
    """Create the NetworkPolicies of `policy_specs`.

    If the stack creates the namespace, also deny all other traffic in it. An existing namespace may have other pods.
    """
    specs = policy_specs(cluster.naming, cluster.settings, added)
    if cluster.settings.create_namespace:
        specs[f"{cluster.naming.name}-deny"] = {"pod_selector": {}, "policy_types": ["Ingress", "Egress"]}
    return [NetworkPolicy(name, metadata=cluster.metadata(name), spec=spec, opts=opts) for name, spec in specs.items()]


def allowed_connections(naming: Naming, settings: CoreSettings, added: Contribution) -> Iterator[Connection]:
    """Yield who may call whom at which ports. Pure.

    Connections that depend on a setting come last: a setting then adds rules to a policy and moves no others.
    https://developer.hashicorp.com/consul/docs/install/ports
    """
    agents, servers, clients = agent_pods(naming), agent_pods(naming, SERVER), agent_pods(naming, CLIENT)
    preflight, health = workload_pods(naming, naming.preflight), workload_pods(naming, naming.health)
    acl = workload_pods(naming, naming.acl) if settings.acl_enabled else []
    every_pod = [*agents, *workload_pods(naming, *workload_names(naming, settings, added))]
    members = [*agents, *in_addresses(settings.outside_agents.values())]
    other_projects, nodes = in_namespaces(settings.client_namespaces), in_addresses(settings.node_addresses)

    yield members, members, tcp_and_udp(SERF_LAN_PORT)
    yield members, servers, tcp(SERVER_RPC_PORT)
    # Before they start, a client and a server without data ask the servers for a leader.
    yield agents + preflight + acl, servers, tcp(HTTPS_PORT)
    # The health check checks the certificate at every port.
    yield health, servers, tcp(*SERVER_TLS_PORTS)
    yield health, clients, tcp(*CLIENT_TLS_PORTS)
    # The pre-flight check asks how much memory they need.
    yield preflight, clients, tcp(HTTPS_PORT)
    # A resolver may run on the node or outside the cluster, and not every network plug-in can select it by its address.
    resolvers = [*_KUBERNETES_DNS, *in_addresses(settings.dns_addresses)] if settings.dns_addresses else ANYBODY
    yield every_pod, resolvers, tcp_and_udp(53)

    yield every_pod, openshift_dns(settings), tcp_and_udp(5353)
    yield agents, in_addresses(settings.recursors), tcp_and_udp(53)

    # Other projects call the clients, because the servers' HTTPS port also serves the UI.
    yield other_projects, clients, tcp(*CLIENT_TLS_PORTS)
    yield other_projects, agents, tcp_and_udp(DNS_PORT)
    # Clients run the health checks of the services that are registered with them, on any port.
    yield clients, other_projects, []

    if settings.exposes_ui_service:
        yield ANYBODY, servers, tcp(HTTPS_PORT)
    elif settings.ingress_enabled:
        yield [*in_namespaces([settings.ingress_namespace]), *nodes] or ANYBODY, servers, tcp(HTTPS_PORT)
    if settings.has_logins:
        # The API server is no pod, and its address depends on the platform.
        yield servers, ANYBODY, KUBERNETES_API
    if settings.ui_metrics_url:
        yield servers, ANYBODY, tcp(port_of(settings.ui_metrics_url))
    for sink in settings.metrics_sinks.model_dump(exclude_none=True).values():
        if not sink.startswith(("127.", "localhost:")):
            yield agents, ANYBODY, tcp_and_udp(port_of(sink))
    yield clients, in_addresses(settings.check_addresses), []
    if settings.has_logins:
        yield workload_pods(naming, naming.logout), servers, tcp(HTTPS_PORT)
        yield workload_pods(naming, naming.logout), ANYBODY, KUBERNETES_API
    yield from added.connections


def policy_specs(naming: Naming, settings: CoreSettings, added: Contribution) -> dict[str, NetworkPolicySpecArgsDict]:
    """Return the specs of the NetworkPolicies by their names. Pure."""
    connections = list(allowed_connections(naming, settings, added))
    pods = {
        f"{naming.name}-agents": naming.labels(),
        f"{naming.name}-servers": naming.labels(SERVER),
        f"{naming.name}-clients": naming.labels(CLIENT),
        **{job: naming.workload_labels(job) for job in workload_names(naming, settings, added)},
    }
    return {name: _spec(labels, connections) for name, labels in pods.items()}


def _spec(labels: dict[str, str], connections: Sequence[Connection]) -> NetworkPolicySpecArgsDict:
    """Return a policy with which the pods with these labels can open and accept their connections, and no others."""
    (pods,) = with_labels(labels)
    # A rule without peers would allow all peers, so leave out connections whose other end is empty.
    return {
        "pod_selector": {"match_labels": labels},
        "policy_types": ["Ingress", "Egress"],
        "ingress": [
            {"ports": ports} if callers == ANYBODY else {"from_": callers, "ports": ports}
            for callers, targets, ports in connections
            if pods in targets and callers
        ],
        "egress": [
            {"ports": ports} if targets == ANYBODY else {"to": targets, "ports": ports}
            for callers, targets, ports in connections
            if pods in callers and targets
        ],
    }
