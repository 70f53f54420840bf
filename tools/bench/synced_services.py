"""The Service sync with 10,000 endpoints."""

from pathlib import Path
from typing import Any

import httpx
from rich.console import Console

from tests.support.consul import Consul, wait_for
from tests.support.services import endpoints, service
from tools.bench.figures import Figure
from tools.bench.sync_costs import Endpoint, Load, measure_sync, slices_path
from tools.devcluster.local_kubernetes import LocalKubernetes

_NAMESPACES = [f"team-{number}" for number in range(50)]
_BUSY, _QUIET = _NAMESPACES[0], _NAMESPACES[-1]
_SERVICES, _ENDPOINTS = [f"app{number}" for number in range(4)], 50
_TOTAL = len(_NAMESPACES) * len(_SERVICES) * _ENDPOINTS


def measure(folder: Path, cluster: LocalKubernetes, rounds: int, console: Console) -> list[Figure]:
    """Register the Services. In each round, toggle an endpoint four times in the busy and in a quiet namespace."""
    settings = {"clientNamespaces": _NAMESPACES, "registerServices": True, "serviceNamespaceSuffix": True}
    busy = [_endpoint(_BUSY, name, position) for position in range(1, _ENDPOINTS) for name in _SERVICES]
    timed = {
        "a change in a quiet namespace": _endpoint(_QUIET, _SERVICES[0], 0),
        "a change in the busy namespace": _endpoint(_BUSY, _SERVICES[0], 0),
    }
    cluster.kubectl.apply([{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": n}} for n in _NAMESPACES])
    load = Load("consul-sync", settings, _fill, _empty, busy, timed)
    figures = measure_sync(load, folder, cluster, rounds, console)
    cluster.kubectl.run("delete", "namespaces", "--wait=false", *_NAMESPACES)
    return figures


def _endpoint(namespace: str, name: str, position: int) -> Endpoint:
    instance = f"{namespace}.{name}.192.168.0.{position + 1}"
    return Endpoint(namespace, f"{name}-0", position, f"{name}-{namespace}", instance)


def _fill(api: httpx.Client, consul: Consul) -> None:
    for namespace in _NAMESPACES:
        for name in _SERVICES:
            made: dict[str, Any] = service(name)
            # The three kube-proxies, which share the machine, ignore headless Services.
            made["spec"]["clusterIP"] = "None"
            slices = endpoints(name, *[True] * _ENDPOINTS)
            slices["metadata"]["labels"]["service.kubernetes.io/headless"] = ""
            api.post(f"/api/v1/namespaces/{namespace}/services", json=made).raise_for_status()
            api.post(slices_path(namespace), json=slices).raise_for_status()
    wait_for(
        "instances", lambda: sum(each["InstanceCount"] for each in consul.api("internal/ui/services")) > _TOTAL, 900
    )


def _empty(api: httpx.Client) -> None:
    for namespace in _NAMESPACES:
        api.delete(f"/api/v1/namespaces/{namespace}/services").raise_for_status()
        api.delete(slices_path(namespace)).raise_for_status()
