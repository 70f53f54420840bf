"""The pods that give the mesh's instances the readiness of their pods: README.md beside this file, The mesh sync."""

import pulumi
from pulumi_kubernetes.core.v1 import Service, ServicePortArgsDict, ServiceSpecArgsDict

from consul_cluster.addons.base import AddOnCluster
from consul_cluster.addons.catalog.names import pods_service
from consul_cluster.addons.config_entries.names import INTENTIONS, SERVICE_KINDS
from consul_cluster.addons.mesh.mesh_waivers import MESH_SERVICE_WAIVER
from consul_cluster.addons.mesh.names import MESH_LABELS, MESH_SYNC, NODE_PREFIX, OPEN_PORT_NAMES, STATUS_PORT
from consul_cluster.addons.syncs.program.mesh.sync import Config
from consul_cluster.addons.syncs.sync_pods import (
    EVENTS_RULE,
    NEW_PODS_FIRST,
    SERVICES_RULE,
    SLICES_RULE,
    SyncProgram,
    token_generation,
)
from consul_cluster.all_settings import Settings
from consul_cluster.basics.identity import MARK
from consul_cluster.basics.naming import Naming
from consul_cluster.resources.kubernetes.annotations import SKIP_AWAIT
from consul_cluster.resources.kubernetes.metadata import with_extra


def create_pods_service(
    name: str, namespace: pulumi.Input[str], cluster: AddOnCluster, opts: pulumi.ResourceOptions
) -> Service:
    """Create the Service whose EndpointSlices have the readiness and the open ports of a namespace's pods."""
    metadata = with_extra(
        {
            "namespace": namespace,
            "name": pods_service(cluster.naming),
            "labels": cluster.naming.labels(),
            "annotations": SKIP_AWAIT | MESH_SERVICE_WAIVER,
        },
        cluster.settings.extra_metadata.services,
    )
    # Nobody calls these numbers. Kubernetes puts the numbers of each pod's named ports into the slices.
    ports: list[ServicePortArgsDict] = [
        {"name": each, "port": number, "target_port": each} for number, each in enumerate(OPEN_PORT_NAMES, 1)
    ]
    spec: ServiceSpecArgsDict = {"cluster_ip": "None", "selector": MESH_LABELS, "ports": ports}
    return Service(name, metadata=metadata, spec=spec, opts=opts)


def mesh_sync_program(naming: Naming, settings: Settings) -> SyncProgram:
    """Return what the pods run. They are ready when the catalog is up to date. Pure."""
    config = Config(
        namespaces=settings.mesh_namespaces,
        gateway_namespace=naming.namespace,
        service=pods_service(naming),
        node_prefix=naming.of(NODE_PREFIX),
        status_port=STATUS_PORT,
        kinds=[*SERVICE_KINDS, INTENTIONS],
        stack_mark=MARK,
        domain=settings.domain,
        logins=settings.service_logins,
    )
    return SyncProgram(
        MESH_SYNC,
        "mesh",
        config,
        [SLICES_RULE, SERVICES_RULE],
        NEW_PODS_FIRST,
        namespace_rules=[EVENTS_RULE],
        namespaces=settings.mesh_namespaces,
        environment=token_generation(settings),
    )
