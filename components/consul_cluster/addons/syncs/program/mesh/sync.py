"""The tasks of the mesh sync."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from threading import Event

from ..client import Json
from ..kubernetes import SERVICE_LABEL, SLICES, Watch
from ..name_owners import name_owners
from ..pod import Pod
from .cluster_ips_sync import ClusterIpSync, Scope
from .pods import read_pods
from .readiness_sync import ReadinessSync
from .service_events import ServiceEvents

_TRANSPARENT = "catalog/services?stale&filter=ServiceProxy.Mode==transparent"


@dataclass(frozen=True)
class Config:
    """What the mesh sync follows."""

    namespaces: Sequence[str]
    """Those of the mesh's applications."""
    gateway_namespace: str
    service: str
    """The Service that selects the pods with an Envoy in each of these namespaces."""
    node_prefix: str
    """The prefix of the nodes' names in the catalog."""
    status_port: int
    """Where Envoy reports the result of consul-cluster/check."""
    kinds: Sequence[str]
    """The kinds of config entries that give a name a virtual IP."""
    stack_mark: Mapping[str, str]
    domain: str
    logins: Sequence[str] = ()
    """NAMESPACE/SERVICE for the owners of the reserved names."""


def start(config: Config, pod: Pod) -> None:
    """Start the tasks. Those for cluster IPs wait for the first transparent proxy, and do not decide readiness."""
    tasks, namespaces = pod.tasks, [*config.namespaces, config.gateway_namespace]
    query = replace(SLICES, labels=f"{SERVICE_LABEL}={config.service}")
    pods = Watch(pod.kubernetes, query, namespaces, partial(read_pods, node_prefix=config.node_prefix))
    readiness = ReadinessSync(
        pod.consul, pods, namespaces, config.namespaces, config.status_port, name_owners(config.logins)
    )
    pods.start(tasks, "Watch of the mesh's pods")
    readiness.start(tasks, "Readiness")
    tasks.add("Questions to Envoys").repeat(readiness.ask_envoys, every_seconds=1)

    cluster_ips, started = (
        ClusterIpSync(pod, pods, config.namespaces, config.kinds, config.stack_mark, config.domain),
        Event(),
    )

    def on_registration(transparent_services: Json) -> None:
        if transparent_services and not started.is_set():
            started.set()
            cluster_ips.services.start(tasks, "Watch of Services", decides_readiness=False)
            cluster_ips.slices.start(tasks, "Watch of EndpointSlices", decides_readiness=False)
            cluster_ips.start(tasks, "Cluster IPs", decides_readiness=False)
            events = ServiceEvents(pod.kubernetes, lambda: cluster_ips.latest)
            tasks.add("Events of Services", decides_readiness=False).repeat(events.report, every_seconds=2)
        cluster_ips.request([Scope.CHANGES])

    registrations = pod.consul.blocking_query(_TRANSPARENT, on_registration)
    tasks.add("Watch of registrations", decides_readiness=False).repeat(registrations, every_seconds=0.5)
