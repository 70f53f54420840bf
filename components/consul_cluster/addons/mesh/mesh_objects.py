"""What surrounds the pods of the service mesh: their NetworkPolicies, their Services, and how Prometheus finds them."""

from collections.abc import Iterator, Sequence
from typing import Any

import pulumi
from pulumi_kubernetes.apiextensions import CustomResource
from pulumi_kubernetes.batch.v1 import Job
from pulumi_kubernetes.core.v1 import Service, ServicePortArgsDict, ServiceSpecArgsDict
from pulumi_kubernetes.meta.v1 import ObjectMetaArgsDict
from pulumi_kubernetes.networking.v1 import NetworkPolicy, NetworkPolicySpecArgsDict

from consul_cluster.addons.base import AddOnCluster
from consul_cluster.addons.catalog.names import pods_service
from consul_cluster.addons.gateways.names import TERMINATING_GATEWAY, gateway_name
from consul_cluster.addons.mesh import SCRIPTS
from consul_cluster.addons.mesh.envoy import STATUS_PORT_NAME
from consul_cluster.addons.mesh.names import (
    ISOLATION,
    MESH_LABELS,
    MESH_PORT,
    MESH_SYNC,
    OPEN,
    OPEN_PORT_NAMES,
    PORTS_LABEL,
    STATUS_PORT,
    XDS,
)
from consul_cluster.addons.monitoring.prometheus_objects import OPERATOR_API, scrapers
from consul_cluster.all_settings import Settings
from consul_cluster.basics.identity import SERVER
from consul_cluster.basics.naming import Naming
from consul_cluster.phases import HealthyCore
from consul_cluster.resources.consul.agent_config import HTTPS_PORT, SERF_LAN_PORT
from consul_cluster.resources.jobs.script_job import Script, create_job, run_of
from consul_cluster.resources.kubernetes.annotations import SKIP_AWAIT
from consul_cluster.resources.kubernetes.connections import (
    Connection,
    Peers,
    agent_pods,
    in_namespaces,
    tcp,
    workload_pods,
)
from consul_cluster.resources.kubernetes.lint_waivers import SELECTOR_WAIVER
from consul_cluster.resources.kubernetes.metadata import with_extra
from consul_cluster.resources.kubernetes.protection import retained
from consul_cluster.resources.kubernetes.scripts import shell
from consul_cluster.resources.namespace import ensure_namespace
from consul_cluster.resources.network.services import GRPC_SERVICE_PORT, service_metadata

# OVN-Kubernetes reads a rule that has only named ports as all of TCP, and one with a number as only that number:
# https://github.com/ovn-kubernetes/ovn-kubernetes/issues/2117. This is the port of the unused protocol Discard.
_UNUSED_PORT = 9

_POLICY_WAIVER = {
    "kube-score/ignore": "networkpolicy-targets-pod",
    "reason.kube-score/networkpolicy-targets-pod": "the pods of the mesh belong to other projects",
}
_SERVICE_WAIVER = SELECTOR_WAIVER | {
    "reason.kube-score/service-targets-pod": "the pods of the mesh belong to other projects"
}

_ISOLATION_SECONDS = 20


def create_mesh(cluster: AddOnCluster, opts: pulumi.ResourceOptions) -> list[pulumi.CustomResource]:
    """Create each of `mesh_namespaces` with two NetworkPolicies and a Service, and a PodMonitor for the Operator."""
    naming, settings = cluster.naming, cluster.settings
    name = f"{naming.name}-mesh"
    if settings.monitoring == "operator":
        spec = pod_monitor(settings)
        CustomResource(name, OPERATOR_API, "PodMonitor", metadata=cluster.metadata(name), spec=spec, opts=opts)
    # The names of two clusters may be equal, if their namespaces differ.
    unique = cluster.namespace.apply(lambda own: f"{name}.{own}")

    made: list[pulumi.CustomResource] = []
    # The policies outlive the mesh, so that pods which still run stay closed. They select no other pods.
    kept = retained(opts, when=True)
    for namespace in settings.mesh_namespaces:
        own = f"{name}-{namespace}"
        existing = ensure_namespace(own, namespace, settings, opts)
        metadata: ObjectMetaArgsDict = {"namespace": existing, "name": unique, "labels": naming.labels()}
        metadata["annotations"] = _POLICY_WAIVER
        opening: ObjectMetaArgsDict = {**metadata, "name": unique.apply(lambda each: f"{each}.open-ports")}
        made.append(NetworkPolicy(f"{own}.open-ports", metadata=opening, spec=open_ports_policy(), opts=kept))
        made.append(NetworkPolicy(own, metadata=metadata, spec=mesh_policy(naming, settings), opts=kept))
        if namespace != naming.namespace:
            made.append(_create_pods_service(f"{name}-pods-{namespace}", existing, cluster, opts))
    # Also without gateways, so that the mesh sync deletes the instances of the last one.
    return [*made, _create_pods_service(f"{name}-pods", cluster.namespace, cluster, opts)]


def _create_pods_service(
    name: str, namespace: pulumi.Input[str], cluster: AddOnCluster, opts: pulumi.ResourceOptions
) -> Service:
    """Create the Service whose EndpointSlices have the readiness and the open ports of a namespace's pods."""
    metadata = with_extra(
        {
            "namespace": namespace,
            "name": pods_service(cluster.naming),
            "labels": cluster.naming.labels(),
            "annotations": SKIP_AWAIT | _SERVICE_WAIVER,
        },
        cluster.settings.extra_metadata.services,
    )
    # Nobody calls these numbers. Kubernetes puts the numbers of each pod's named ports into the slices.
    ports: list[ServicePortArgsDict] = [
        {"name": each, "port": number, "target_port": each} for number, each in enumerate(OPEN_PORT_NAMES, 1)
    ]
    spec: ServiceSpecArgsDict = {"cluster_ip": "None", "selector": MESH_LABELS, "ports": ports}
    return Service(name, metadata=metadata, spec=spec, opts=opts)


def mesh_policy(naming: Naming, settings: Settings) -> NetworkPolicySpecArgsDict:
    """Return the spec of the NetworkPolicy that closes the pods of the mesh, except Envoy's ports. Pure."""
    (home,) = in_namespaces([naming.namespace])
    sync: Peers = [{**home, "pod_selector": {"match_labels": naming.workload_labels(naming.of(MESH_SYNC))}}]
    callers = in_namespaces([*settings.client_namespaces, settings.chart_namespace])
    for gateway in (name for name in settings.gateways if name != TERMINATING_GATEWAY):
        callers.append(
            {**home, "pod_selector": {"match_labels": naming.workload_labels(gateway_name(naming, gateway))}}
        )
    return {
        "pod_selector": {"match_labels": MESH_LABELS},
        "policy_types": ["Ingress"],
        "ingress": [
            {"from_": callers, "ports": tcp(MESH_PORT)},
            {"from_": sync + scrapers(settings), "ports": tcp(STATUS_PORT)},
        ],
    }


def open_ports_policy() -> NetworkPolicySpecArgsDict:
    """Return the spec of the NetworkPolicy that opens the named ports of pods in the mesh. Pure.

    It leaves out the pods that have none: AWS opens the numbers of one selected pod on all of them.
    """
    return {
        "pod_selector": {"match_labels": MESH_LABELS | {PORTS_LABEL: OPEN}},
        "policy_types": ["Ingress"],
        "ingress": [{"ports": [*({"port": name, "protocol": "TCP"} for name in OPEN_PORT_NAMES), *tcp(_UNUSED_PORT)]}],
    }


def isolation_connections(naming: Naming) -> Iterator[Connection]:
    """Yield the isolation check's connections. The second has no role as its target, so no pod accepts it. Pure."""
    job = workload_pods(naming, naming.of(ISOLATION))
    yield job, agent_pods(naming, SERVER), tcp(HTTPS_PORT)
    yield job, [{"pod_selector": {}}], tcp(SERF_LAN_PORT)


def create_isolation_check(core: HealthyCore, namespaces: Sequence[str], opts: pulumi.ResourceOptions) -> Job:
    """Create the Job that proves that NetworkPolicies are enforced. Only they keep callers from bypassing Envoy.

    It runs again with the ACL Job, as for new rules, and if the mesh's `namespaces` change.
    """
    naming = core.cluster.naming
    environment = {
        "SERVER_SERVICE": naming.host(naming.name),
        "ALLOWED_PORT": str(HTTPS_PORT),
        "FORBIDDEN_PORT": str(SERF_LAN_PORT),
        "ACL_JOB": run_of(core.acl_jobs[0]),
        "NAMESPACES": " ".join(namespaces),
    }
    script = Script(shell(SCRIPTS / "check_isolation.sh"), environment, _ISOLATION_SECONDS)
    return create_job(naming.of(ISOLATION), core.cluster, core.files, script, opts)


def pod_monitor(settings: Settings) -> dict[str, Any]:
    """Return the spec of a PodMonitor for all Envoys. Pure.

    https://prometheus-operator.dev/docs/api-reference/api/#monitoring.coreos.com/v1.PodMonitorSpec
    """
    return {
        "namespaceSelector": {"matchNames": settings.envoy_namespaces},
        "selector": {"matchLabels": MESH_LABELS},
        "podMetricsEndpoints": [{"port": STATUS_PORT_NAME}],
    }


def create_xds_service(cluster: AddOnCluster, opts: pulumi.ResourceOptions) -> Service:
    """Create the Service that leads Envoys to the servers. A server that still replays its log is not ready."""
    name = cluster.naming.of(XDS)
    spec: ServiceSpecArgsDict = {"selector": cluster.naming.labels(SERVER), "ports": [GRPC_SERVICE_PORT]}
    return Service(name, metadata=service_metadata(cluster, name, SERVER, SKIP_AWAIT), spec=spec, opts=opts)
