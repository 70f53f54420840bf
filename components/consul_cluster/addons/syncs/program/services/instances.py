"""The instances that a Service should have in the catalog. Pure."""

from collections.abc import Iterable, Mapping
from typing import NamedTuple

from ..annotations import Registration
from ..client import Json
from ..kubernetes import SERVICE_LABEL, Name

SOURCE = {"external-source": "kubernetes"}
"""The meta by which Consul's UI shows where an entry comes from."""

NAMESPACE_META = "k8s-namespace"


class Endpoint(NamedTuple):
    """An endpoint of a Service. `pod` is empty if no pod stands behind it."""

    pod: str
    address: str
    healthy: bool


class Slice(NamedTuple):
    """An EndpointSlice, with the numbers of its ports by their names."""

    service: str
    address_family: str
    ports: Mapping[str, int]
    endpoints: tuple[Endpoint, ...]


class Instance(NamedTuple):
    """An instance in the catalog. `status` is that of its check, and empty if it has none."""

    id: str
    service: str
    address: str
    port: int
    tags: tuple[str, ...] = ()
    meta: Mapping[str, str] = {}
    status: str = ""


def read_slice(found: Json) -> Slice:
    """Return what the sync needs of an EndpointSlice."""
    ports = {each.get("name", ""): each.get("port", 0) for each in found.get("ports") or ()}
    endpoints = (
        Endpoint(each.get("targetRef", {}).get("name", ""), each["addresses"][0], _is_healthy(each))
        for each in found.get("endpoints") or ()
    )
    return Slice(found["metadata"].get("labels", {}).get(SERVICE_LABEL, ""), found["addressType"], ports, (*endpoints,))


def _is_healthy(endpoint: Json) -> bool:
    # With publishNotReadyAddresses, `ready` is always true.
    conditions: Json = endpoint.get("conditions", {})
    return conditions.get("ready", True) and conditions.get("serving", True) and not conditions.get("terminating")


def instances_of(service: Name, registration: Registration, slices: Iterable[Slice]) -> list[Instance]:
    """Return a Service's instances."""
    targets = _targets(registration, slices)
    if registration.load_balancer is not None:
        healthy = any(endpoint.healthy for endpoint, _ in targets)
        targets = [(Endpoint("", each, healthy), registration.port) for each in {*registration.load_balancer}]
    meta = {**registration.meta, **SOURCE, NAMESPACE_META: service.namespace, "k8s-service": service.name}
    return [
        Instance(
            f"{service.namespace}.{service.name}.{pod or address}",
            registration.name,
            address,
            port,
            registration.tags,
            meta | {"pod-name": pod} if pod else meta,
            "passing" if healthy else "critical",
        )
        for (pod, address, healthy), port in targets
    ]


def _targets(registration: Registration, slices: Iterable[Slice]) -> list[tuple[Endpoint, int]]:
    """Return each endpoint once, with its port. While Kubernetes moves an endpoint, two slices may have it."""
    found: dict[str, tuple[Endpoint, int]] = {}
    for each in slices:
        port = 0 if registration.port_name is None else each.ports.get(registration.port_name)
        if port is None or each.address_family != registration.address_family:
            continue
        for endpoint in each.endpoints:
            key = endpoint.pod or endpoint.address
            if key not in found or endpoint.healthy >= found[key][0].healthy:
                found[key] = (endpoint, port)
    return [*found.values()]
