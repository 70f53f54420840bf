"""The Services in front of the gateways."""

import pulumi
from pulumi_kubernetes.core.v1 import Service, ServiceSpecArgsDict

from consul_cluster.addons.base import AddOnCluster
from consul_cluster.addons.gateways.names import MESH_GATEWAY, gateway_name
from consul_cluster.addons.gateways.settings import ApiGateway
from consul_cluster.addons.mesh.names import MESH_PORT
from consul_cluster.all_settings import Settings
from consul_cluster.resources.kubernetes.annotations import SKIP_AWAIT, has_address
from consul_cluster.resources.network.services import service_metadata
from consul_cluster.settings.kubernetes_syntax import is_ip


def create_gateway_services(cluster: AddOnCluster, opts: pulumi.ResourceOptions) -> dict[str, Service]:
    """Create the Services in front of gateways. The update waits only for an IP address that a setting asks for."""
    services: dict[str, Service] = {}
    for gateway, spec in service_specs(cluster.settings).items():
        name, address = gateway_name(cluster.naming, gateway), spec.get("load_balancer_ip")
        metadata = service_metadata(cluster, name, annotations=has_address(str(address)) if address else SKIP_AWAIT)
        spec["selector"] = cluster.naming.workload_labels(name)
        services[gateway] = Service(name, metadata=metadata, spec=spec, opts=opts)
    return services


def service_specs(settings: Settings) -> dict[str, ServiceSpecArgsDict]:
    """Return the spec of the Service of each gateway that has one, without a selector."""
    specs = {name: _api_gateway_spec(gateway) for name, gateway in settings.api_gateways.items()}
    if address := settings.mesh_gateway_address:
        callers = {each for peer in settings.peers.values() if peer.exports for each in peer.addresses}
        specs[MESH_GATEWAY] = {
            "type": "LoadBalancer",
            "load_balancer_source_ranges": sorted(callers),
            "ports": [{"name": "mesh", "port": MESH_PORT}],
        }
        if is_ip(address):
            specs[MESH_GATEWAY]["load_balancer_ip"] = address
    return specs


def _api_gateway_spec(gateway: ApiGateway) -> ServiceSpecArgsDict:
    spec: ServiceSpecArgsDict = {
        "type": gateway.service_type,
        "ports": [{"name": f"port-{each.port}", "port": each.port} for each in gateway.listeners],
    }
    # Only Local keeps the caller's address. A load balancer finds the nodes that have a pod, but the caller of a node
    # port may use any node.
    needs_address = gateway.service_type == "LoadBalancer" or gateway.trusted_proxies
    if gateway.service_type != "ClusterIP":
        spec["external_traffic_policy"] = gateway.external_traffic_policy or ("Local" if needs_address else "Cluster")
    return spec
