"""The waivers of kube-score's checks that only the mesh needs. Pure."""

from consul_cluster.all_settings import Settings
from consul_cluster.resources.kubernetes.lint_waivers import SELECTOR_WAIVER, waivers

MESH_POLICY_WAIVER = {
    "kube-score/ignore": "networkpolicy-targets-pod",
    "reason.kube-score/networkpolicy-targets-pod": "the pods of the mesh belong to other projects",
}
"""The annotations of the NetworkPolicy in a namespace of the mesh."""

MESH_SERVICE_WAIVER = SELECTOR_WAIVER | {
    "reason.kube-score/service-targets-pod": "the pods of the mesh belong to other projects"
}
"""The annotations of the Service in a namespace of the mesh."""


def envoy_waivers(settings: Settings) -> dict[str, str]:
    """Return the annotations for an object whose pod runs Envoy."""
    common, check = waivers(settings), "container-ephemeral-storage-request-and-limit"
    return common | {
        "kube-score/ignore": f"{common['kube-score/ignore']},{check}",
        f"reason.kube-score/{check}": "its containers can write only to a volume in memory",
    }
