"""The HTTPRoute of the web UI, in development only. With `ui_gateway`, it takes the place of the Ingress."""

import pulumi
from pulumi_kubernetes.apiextensions import CustomResource

from consul_cluster.basics.identity import SERVER
from consul_cluster.resources.consul.agent_config import HTTPS_PORT
from consul_cluster.resources.kubernetes.cluster import Cluster
from consul_cluster.resources.kubernetes.immutable import create_config_map
from consul_cluster.resources.kubernetes.platform import BACKEND_TLS, GKE_HEALTH_CHECKS, ROUTES
from consul_cluster.resources.trust.authority import Authority


def create_ui_route(cluster: Cluster, authority: Authority, opts: pulumi.ResourceOptions) -> list[CustomResource]:
    """Create an HTTPRoute from `ingress_host` to the servers, and the policy with which the Gateway verifies them.

    Raises ValueError in production.
    """
    naming, settings, name = cluster.naming, cluster.settings, cluster.naming.ui_service
    if not settings.ui_gateway:
        return []
    if settings.production:
        raise ValueError("the UI's HTTPRoute is not for production: use kubectl port-forward")
    # During a rotation it has both CAs. A changed ConfigMap gets a new name, so the policy never lacks one.
    ca = create_config_map(f"{name}-ca", cluster, {"ca.crt": authority.chains}, opts)
    verified = {
        "targetRefs": [{"group": "", "kind": "Service", "name": name}],
        "validation": {
            "hostname": naming.host(name),
            "caCertificateRefs": [{"group": "", "kind": "ConfigMap", "name": ca.metadata.name}],
        },
    }
    metadata = cluster.metadata(name, SERVER)
    policy = CustomResource(
        name, api_version=BACKEND_TLS.group_version, kind=BACKEND_TLS.kind, metadata=metadata, spec=verified, opts=opts
    )
    spec = {
        "parentRefs": [dict(zip(("namespace", "name", "sectionName"), settings.ui_gateway.split("/"), strict=False))],
        "hostnames": [settings.ingress_host],
        "rules": [{"backendRefs": [{"name": name, "port": HTTPS_PORT}]}],
    }
    # Without the policy, a Gateway might not verify the servers.
    after = pulumi.ResourceOptions.merge(opts, pulumi.ResourceOptions(depends_on=[policy]))
    return [
        CustomResource(
            name, api_version=ROUTES.group_version, kind=ROUTES.kind, metadata=metadata, spec=spec, opts=after
        )
    ]


def create_gke_health_check(cluster: Cluster, opts: pulumi.ResourceOptions) -> None:
    """Give GKE's load balancer a path that answers with the status 200. By default it checks `/`, which redirects."""
    name, api = cluster.naming.ui_service, GKE_HEALTH_CHECKS
    check = {"type": "HTTPS", "httpsHealthCheck": {"port": HTTPS_PORT, "requestPath": "/v1/status/leader"}}
    spec = {"targetRef": {"group": "", "kind": "Service", "name": name}, "default": {"config": check}}
    metadata = cluster.metadata(name, SERVER)
    CustomResource(name, api_version=api.group_version, kind=api.kind, metadata=metadata, spec=spec, opts=opts)
