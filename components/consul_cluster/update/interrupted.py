"""Find the workloads that an interrupted update has changed in Kubernetes, but not in the stack's state. Pure.

Without a refresh, Pulumi compares the declaration only with the state, so it would not roll such a change back. A new
value of REAPPLIED_ANNOTATION makes it apply the declaration again.
"""

from collections.abc import Sequence
from typing import Any

from consul_cluster.basics.fingerprint import fingerprint
from consul_cluster.basics.identity import REAPPLIED_ANNOTATION, REPLICAS_ANNOTATION, REVISION_ANNOTATION
from consul_cluster.basics.kubectl import Object
from consul_cluster.engine.stack import State

WORKLOAD_TYPES = tuple(f"kubernetes:apps/v1:{kind}" for kind in ("StatefulSet", "DaemonSet", "Deployment"))


def interrupted_workloads(state: State, objects: Sequence[Object]) -> dict[str, Object]:
    """Return the live objects of these workloads by URN, each with a new value of the annotation."""
    live = {found["metadata"].get("uid"): found for found in objects}
    interrupted: dict[str, Object] = {}
    for urn, recorded in _workloads(state).items():
        found = live.get(recorded["metadata"].get("uid"))
        if found and _marks(found) != _marks(recorded):
            metadata = found["metadata"]
            annotations = {**metadata.get("annotations", {}), REAPPLIED_ANNOTATION: fingerprint(str(_marks(found)))}
            interrupted[urn] = {**found, "metadata": {**metadata, "annotations": annotations}}
    return interrupted


def reapplied(state: State) -> dict[str, str]:
    """Return the values of the annotation by the names of the workloads. Once set, it stays."""
    values = {urn.rpartition("::")[2]: _marks(recorded)[-1] for urn, recorded in _workloads(state).items()}
    return {name: value for name, value in values.items() if value}


def _workloads(state: State) -> State:
    return {
        urn: recorded
        for urn, recorded in state.items()
        if urn.rpartition("::")[0].endswith(WORKLOAD_TYPES) and "metadata" in recorded
    }


def _marks(workload: Object) -> list[Any]:
    """Return the annotations that only this program writes."""
    annotations = workload["metadata"].get("annotations", {})
    return [annotations.get(key) for key in (REVISION_ANNOTATION, REPLICAS_ANNOTATION, REAPPLIED_ANNOTATION)]
