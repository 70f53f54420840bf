"""What the gateways may do: in Consul, and in the network. Pure."""

from collections.abc import Iterator
from itertools import chain

from consul_cluster.addons.catalog.settings import host_and_port
from consul_cluster.addons.gateways.names import (
    MESH_GATEWAY,
    TERMINATING_GATEWAY,
    gateway_name,
    gateway_service,
    gateway_token,
)
from consul_cluster.addons.mesh.names import MESH_PORT, STATUS_PORT
from consul_cluster.addons.monitoring.prometheus_objects import scrapers
from consul_cluster.all_settings import Settings
from consul_cluster.basics.identity import CLIENT, SERVER
from consul_cluster.basics.naming import Naming
from consul_cluster.resources.consul.acl_tokens import READ, READ_CATALOG, Token
from consul_cluster.resources.consul.agent_config import GRPC_TLS_PORT, HTTPS_PORT
from consul_cluster.resources.kubernetes.connections import (
    ANYBODY,
    Connection,
    Peers,
    Ports,
    agent_pods,
    in_addresses,
    in_namespaces,
    tcp,
    workload_pods,
)
from consul_cluster.settings.kubernetes_syntax import is_ip


def gateway_tokens(settings: Settings) -> Iterator[Token]:
    """Yield the token of each gateway."""
    for gateway in settings.gateways:
        yield Token(gateway_token(gateway), settings.agent_keys, _gateway_rules(gateway, settings), mounted=True)


def _gateway_rules(gateway: str, settings: Settings) -> str:
    """Return the least that a gateway needs: https://developer.hashicorp.com/consul/docs/secure/acl/token."""
    # The terminating gateway presents the certificates of its services.
    linked = settings.terminating_gateway if gateway == TERMINATING_GATEWAY else ()
    own = "".join(f'service "{name}" {{ policy = "write" }}\n' for name in (gateway_service(gateway), *linked))
    if linked:
        return f"node_prefix {READ}{own}"
    mesh = 'mesh = "write"\npeering = "read"\n' if gateway == MESH_GATEWAY else 'mesh = "read"\n'
    return f"{READ_CATALOG}{own}{mesh}"


def gateway_connections(naming: Naming, settings: Settings) -> Iterator[Connection]:
    """Yield the connections of the gateways."""
    pods = {name: workload_pods(naming, gateway_name(naming, name)) for name in settings.gateways}
    clients, mesh = agent_pods(naming, CLIENT), in_namespaces(settings.mesh_namespaces)
    yield [*chain(*pods.values())], agent_pods(naming, SERVER), tcp(GRPC_TLS_PORT)
    for gateway in pods.values():
        yield gateway, clients, tcp(HTTPS_PORT)
        yield scrapers(settings), gateway, tcp(STATUS_PORT)
    for_peers, terminating = pods.get(MESH_GATEWAY, []), pods.get(TERMINATING_GATEWAY, [])
    yield for_peers, mesh + terminating, tcp(MESH_PORT)
    if settings.mesh_gateway_address:
        # The load balancer admits only the peers, and its calls come from nodes.
        yield ANYBODY, for_peers, tcp(MESH_PORT)
    for peer in settings.peers.values():
        # This stack does not know the namespaces of a peer's mesh.
        remote: Peers = in_addresses(peer.addresses) or [{"namespace_selector": {}}]
        yield remote, for_peers if peer.exports else [], tcp(MESH_PORT)
        yield [each for name in settings.api_gateways for each in pods[name]], remote, tcp(MESH_PORT)
    for name, gateway in settings.api_gateways.items():
        visitors = in_addresses(gateway.trusted_proxies) or ANYBODY
        yield visitors, pods[name], tcp(*(listener.port for listener in gateway.listeners))
        yield pods[name], mesh + terminating, tcp(MESH_PORT)
    yield mesh, terminating, tcp(MESH_PORT)
    yield from ((terminating, *target) for target in _linked_targets(settings))
    if ports := settings.tracing.ports:
        yield [*chain(*pods.values())], ANYBODY, tcp(*ports)


def _linked_targets(settings: Settings) -> Iterator[tuple[Peers, Ports]]:
    """Yield where the services of the terminating gateway may be."""
    linked, external = settings.terminating_gateway, settings.external_services
    for host, port in (host_and_port(address) for service in linked for address in external.get(service, ())):
        # A NetworkPolicy knows no host names.
        yield in_addresses([host]) if is_ip(host) else ANYBODY, tcp(port)
    if linked.keys() - external:
        machines = in_addresses([*settings.outside_agents.values(), *settings.check_addresses])
        yield in_namespaces(settings.client_namespaces) + machines, []
