"""Annotated Services, with EndpointSlices that no pods stand behind."""

import json
from typing import Any

from tests.support.applications import instances
from tests.support.consul import Consul


def service(name: str, kind: str = "ClusterIP", **annotations: str) -> dict[str, Any]:
    own = {f"consul-cluster/{key}": value for key, value in ({"service": "true"} | annotations).items()}
    spec = {"type": kind, "ports": [{"name": "http", "port": 80}, {"name": "admin", "port": 81}]}
    return {"apiVersion": "v1", "kind": "Service", "metadata": {"name": name, "annotations": own}, "spec": spec}


def endpoints(name: str, *ready: bool) -> dict[str, Any]:
    return {
        "apiVersion": "discovery.k8s.io/v1",
        "kind": "EndpointSlice",
        "metadata": {"name": f"{name}-0", "labels": {"kubernetes.io/service-name": name}},
        "addressType": "IPv4",
        "ports": [{"name": "http", "port": 8080}, {"name": "admin", "port": 8081}],
        "endpoints": [
            {"addresses": [f"192.168.0.{number}"], "conditions": {"ready": each}}
            for number, each in enumerate(ready, 1)
        ],
    }


def apply(namespace: Consul, *objects: dict[str, Any]) -> None:
    namespace.kubectl("apply", "--filename=-", stdin="\n".join(map(json.dumps, objects)))


def addresses(consul: Consul, name: str, query: str = "passing") -> list[str]:
    return sorted("{Address}:{Port}".format_map(each["Service"]) for each in instances(consul, name, query))


def sync_pods(consul: Consul) -> dict[str, dict[str, Any]]:
    pods = consul.objects("pods", "--selector=app.kubernetes.io/name=consul-sync")
    return {pod["metadata"]["name"]: pod for pod in pods}
