"""The pods that give the mesh's instances the readiness of their pods: README.md beside this file, The mesh sync."""

import pulumi
from pulumi_kubernetes.apps.v1 import Deployment
from pulumi_kubernetes.core.v1 import Service

from consul_cluster.addons.base import AddOnCluster
from consul_cluster.addons.catalog.names import pods_service
from consul_cluster.addons.catalog.sidecar import jq_program
from consul_cluster.addons.catalog.sync_pods import (
    NEW_PODS_FIRST,
    SERVICES_RULE,
    SLICES_RULE,
    SyncProgram,
    create_sync_pods,
)
from consul_cluster.addons.config_entries.names import INTENTIONS, SERVICE_KINDS
from consul_cluster.addons.mesh import SCRIPTS
from consul_cluster.addons.mesh.mesh_waivers import MESH_SERVICE_WAIVER
from consul_cluster.addons.mesh.names import MESH_LABELS, MESH_SYNC, NODE_PREFIX, STATUS_PORT
from consul_cluster.agents.agent_files import AgentFiles
from consul_cluster.agents.token_secrets import Acl
from consul_cluster.basics.identity import MARK
from consul_cluster.kubernetes.annotations import SKIP_AWAIT
from consul_cluster.kubernetes.metadata import with_extra
from consul_cluster.kubernetes.scripts import shell
from consul_cluster.network.services import Services

_WATCH_SECONDS = 10


def create_pods_service(
    name: str, namespace: pulumi.Input[str], cluster: AddOnCluster, opts: pulumi.ResourceOptions
) -> Service:
    """Create the Service whose EndpointSlices have the readiness of the mesh's pods in a namespace."""
    metadata = with_extra(
        {
            "namespace": namespace,
            "name": pods_service(cluster.naming),
            "labels": cluster.naming.labels(),
            "annotations": SKIP_AWAIT | MESH_SERVICE_WAIVER,
        },
        cluster.settings.extra_metadata.services,
    )
    return Service(name, metadata=metadata, spec={"cluster_ip": "None", "selector": MESH_LABELS}, opts=opts)


def create_mesh_sync(
    cluster: AddOnCluster, services: Services, files: AgentFiles, acl: Acl | None, opts: pulumi.ResourceOptions
) -> Deployment:
    """Create the Deployment. The update waits until the catalog is up to date."""
    naming, settings = cluster.naming, cluster.settings
    environment = {
        "NAMESPACES": " ".join(dict.fromkeys([*settings.mesh_namespaces, naming.namespace])),
        "MESH_NAMESPACES": ",".join(settings.mesh_namespaces),
        "KINDS": ",".join([*SERVICE_KINDS, INTENTIONS]),
        "STACK_MARK": MARK["managed-by"],
        "SERVICE": pods_service(naming),
        "NODE_PREFIX": naming.of(NODE_PREFIX),
        "SERVERS": services.ui.spec.cluster_ip.apply(str),
        "STATUS_PORT": str(STATUS_PORT),
        # A new token replaces the pods. The kubelet could update their file after the old token is revoked.
        "TOKEN_GENERATION": str(settings.agent_keys[0]),
    }
    cluster_ips = shell(SCRIPTS / "cluster_ips.sh", jq_program("cluster_ips.jq", folder=SCRIPTS))
    command = shell(SCRIPTS / "mesh_sync.sh", jq_program("readiness.jq", folder=SCRIPTS), *cluster_ips)
    rules = [SLICES_RULE, SERVICES_RULE]
    program = SyncProgram(MESH_SYNC, command, environment, _WATCH_SECONDS, rules, ["ready"], NEW_PODS_FIRST)
    return create_sync_pods(naming.of(MESH_SYNC), program, cluster, files, acl, opts)
