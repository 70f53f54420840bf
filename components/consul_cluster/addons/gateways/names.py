"""The names of the gateways: in the settings, in Consul and in Kubernetes. Pure."""

from consul_cluster.basics.naming import Naming

MESH_GATEWAY = "mesh"
TERMINATING_GATEWAY = "terminating"
"""The names of the two gateways that a cluster has at most once. An API gateway has its key in `apiGateways`."""


def gateway_service(gateway: str) -> str:
    """Return a gateway's service in Consul. No pod can log in for a name with an underscore."""
    return f"{gateway}_gateway"


def gateway_name(naming: Naming, gateway: str) -> str:
    """Return the name of a gateway's Deployment, ServiceAccount and Service."""
    return naming.of(f"{gateway}-gateway")


def gateway_token(gateway: str) -> str:
    """Return the name of a gateway's token."""
    return "gateway" if gateway == MESH_GATEWAY else f"gateway-{gateway}"
