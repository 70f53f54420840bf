"""The pods of the mesh, from the EndpointSlices of the Service that selects them. Pure."""

from collections.abc import Iterable, Mapping
from typing import NamedTuple

from ..client import Json

NODE_META = {"mesh-sync": "true"}
"""The meta of the nodes that the mesh sync creates in the catalog."""

OWN_NODES = "node-meta=mesh-sync:true"
"""The query parameter that selects them."""


class PodKey(NamedTuple):
    """A pod by its node in the catalog and the ID of its instance. With only `node`, the key stands for the node."""

    node: str
    namespace: str = ""
    instance: str = ""


class MeshPod(NamedTuple):
    """A pod's address and conditions."""

    name: str
    address: str
    ready: bool
    serving: bool
    terminating: bool

    @property
    def unready(self) -> bool:
        """Return whether the pod is neither ready nor stopping."""
        return not (self.ready or self.terminating)


Pods = Mapping[PodKey, MeshPod]


def read_pods(found: Json, node_prefix: str) -> Pods:
    """Return the pods of an EndpointSlice."""
    pods: dict[PodKey, MeshPod] = {}
    for endpoint in found.get("endpoints") or ():
        target, conditions = endpoint.get("targetRef", {}), endpoint.get("conditions", {})
        if target.get("uid") and endpoint.get("nodeName"):
            name, node = target.get("name", ""), node_prefix + endpoint["nodeName"]
            states = (bool(conditions.get(each)) for each in ("ready", "serving", "terminating"))
            # scripts/join.sh gives the instance this ID.
            key = PodKey(node, found["metadata"]["namespace"], f"{name}-{target['uid'][:8]}")
            pods[key] = MeshPod(name, endpoint["addresses"][0], *states)
    return pods


def merged(slices: Iterable[Pods]) -> Pods:
    """Return the pods of all slices."""
    pods: dict[PodKey, MeshPod] = {}
    for each in slices:
        pods.update(each)
    return pods


def changed(old: Pods | None, new: Pods | None) -> list[PodKey]:
    """Return the pods that differ between two versions of a slice."""
    before, after = old or {}, new or {}
    return [key for key in {**before, **after} if before.get(key) != after.get(key)]
