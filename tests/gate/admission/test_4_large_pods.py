"""A pod of 20 containers, with the longest lists that the annotations allow, stays within the cost limits of CEL.

Kubernetes ignores an expression that costs too much. So the pod must get its sidecars, and a mistake at the end of
each list must still be found.
"""

import json
from collections.abc import Iterable
from typing import Any

import pytest

from tests.support.applications import WEB_SERVER, application

CONTAINERS = 20
PORTS_PER_CONTAINER = 3
UPSTREAMS = [f"{'s' * 60}{number}.{'n' * 60}:{30000 + number}" for number in range(50)]
PAIRS = [f"{'k' * 120}{number}={'v' * 350}" for number in range(62)]


def port_names(containers: int = CONTAINERS) -> list[str]:
    return [f"port-{number}" for number in range(containers * PORTS_PER_CONTAINER)]


def large_pod(account: str, containers: int = CONTAINERS, **changes: Iterable[str]) -> dict[str, Any]:
    """Return a pod that registers each port of its containers. `changes` are the items of annotations."""
    names = port_names(containers)
    lists = {"port": names, "check": [f":{names[-1]}/health"], "tags": names, "meta": PAIRS} | changes
    made = application(account, WEB_SERVER, **{key.replace("_", "-"): ",".join(items) for key, items in lists.items()})
    made["metadata"]["annotations"] |= {f"example.com/note-{number}": "text" for number in range(100)}
    made["metadata"]["name"] = "large"
    (first,) = made["spec"]["containers"]
    ports = [{"name": name, "containerPort": 8000 + number} for number, name in enumerate(names)]
    headers = [{"name": f"Header-{number}", "value": "text"} for number in range(3)]
    made["spec"]["containers"] = []
    for number in range(containers):
        own = ports[number * PORTS_PER_CONTAINER :][:PORTS_PER_CONTAINER]
        probe = {"httpGet": {"path": "/health", "port": own[0]["name"], "httpHeaders": headers}}
        probes = {f"{kind}Probe": probe for kind in ("startup", "readiness", "liveness")}
        made["spec"]["containers"].append(first | {"name": f"part-{number}", "ports": own} | probes)
    return made


def large_mesh_pod(containers: int = CONTAINERS, **changes: Iterable[str]) -> dict[str, Any]:
    options = {
        "mesh": ["true"],
        "upstreams": UPSTREAMS,
        "open_ports": port_names(containers)[-8:],
        "envoy_resources": ["requests.cpu=100m", "requests.memory=64Mi", "limits.cpu=3", "limits.memory=1Gi"],
    }
    return large_pod("app", containers, **options | changes)


def admitted_with(namespace, pod: dict[str, Any], *sidecars: str) -> dict[str, Any]:
    """Check that the pod gets the sidecars, the hooks and the description of its containers. Return its spec."""
    made = namespace.admitted(pod)
    spec, described = made["spec"], json.loads(made["metadata"]["annotations"]["consul-cluster/containers"])
    assert [each["name"].split("-")[1] for each in spec["initContainers"]] == [*sidecars]
    assert ["preStop" in each["lifecycle"] for each in spec["containers"]] == [True] * CONTAINERS
    assert [port["name"] for each in described for port in each["ports"]] == port_names()
    assert [len(each["readinessProbe"]["httpGet"]["httpHeaders"]) for each in described] == [3] * CONTAINERS
    return spec


def test_a_large_pod_gets_its_sidecar(apps) -> None:
    admitted_with(apps, large_pod("app"), "register")


def test_a_large_pod_joins_the_mesh(mesh) -> None:
    spec = admitted_with(mesh, large_mesh_pod(), "register", "envoy")
    assert len(spec["hostAliases"]) == len(UPSTREAMS)
    assert len(spec["containers"][0]["ports"]) == PORTS_PER_CONTAINER + 8
    assert spec["initContainers"][1]["resources"]["limits"] == {"cpu": "3", "memory": "1Gi"}


@pytest.mark.parametrize(
    ("key", "items"),
    [
        ("port", [*port_names(), f"again={8000 + len(port_names()) - 1}"]),
        ("check", [":unknown/health"]),
        ("meta", [*PAIRS[:-1], PAIRS[-2]]),
        ("upstreams", [*UPSTREAMS[:-1], UPSTREAMS[-2]]),
        ("upstreams", [*UPSTREAMS[:-1], f"db:{8000 + len(port_names()) - 1}"]),
        ("open-ports", [*port_names()[-7:], "unknown"]),
        ("envoy-resources", ["limits.memory=2Gi", "limits.memory=1Gi"]),
    ],
)
def test_a_mistake_in_a_large_pod_is_refused(mesh, key: str, items: list[str]) -> None:
    pod = large_mesh_pod(CONTAINERS, **{key.replace("-", "_"): items})
    assert f"denied request: annotation consul-cluster/{key}" in mesh.refusal(pod)


def test_a_likely_mistake_in_a_large_pod_gets_a_warning(mesh) -> None:
    local = [f"db-{number}:{30000 + number}" for number in range(49)]
    pod = large_mesh_pod(mesh=[*local, "last:8058"], upstreams=[], port=["port-0"])
    assert "the port 8058 of last may not work" in mesh.warnings(pod)
