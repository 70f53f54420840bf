"""Before an upgrade of Consul, find the Envoys that it would refuse: docs/reference/versions.md, Envoy. Pure."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any

from consul_cluster.changes.provider_kubectl import KubectlError
from consul_cluster.changes.update import Update
from consul_cluster.consul_versions import dotted, is_too_old, oldest_envoy
from consul_cluster.identity import ENVOY
from consul_cluster.settings import Problem, Settings

_NAMED_PODS = 5


def needs_newer_envoy(settings: Settings, update: Update) -> bool:
    """Return whether this update upgrades a cluster with Envoys to a Consul that drops old versions of Envoy."""
    running = update.confirmed.get("image", settings.image)
    return bool(settings.envoy_namespaces) and oldest_envoy(settings.image) > oldest_envoy(running)


def outdated_envoys(settings: Settings, update: Update, pods: Sequence[str] | KubectlError) -> Iterator[Problem]:
    """Yield a problem if an upgrade meets an outdated `envoyImage`, or `pods` with an outdated Envoy."""
    if not needs_newer_envoy(settings, update):
        return
    image, needed = settings.image, oldest_envoy(settings.image)
    outdated = ["envoyImage"] if is_too_old(settings.envoy_image, image) else []
    outdated += () if isinstance(pods, KubectlError) else pods
    if outdated:
        more = len(outdated) - _NAMED_PODS
        reason = (
            f"it needs Envoy {dotted(needed)} or later, and an older one is in {', '.join(outdated[:_NAMED_PODS])}"
            f"{f' and {more} more' if more > 0 else ''}. Set image back, run pulumi up with such an envoyImage, "
            "replace the pods in the mesh, and then upgrade Consul"
        )
        yield settings.problem("image", image, reason)._replace(allowed="")


def pods_with_old_envoy(pods: Iterable[Mapping[str, Any]], image: str) -> Iterator[str]:
    """Yield NAMESPACE/POD for each pod that has not ended, and whose Envoy is too old for an image of Consul."""
    for pod in pods:
        containers = [*pod["spec"].get("initContainers", ()), *pod["spec"]["containers"]]
        old = any(each["name"] == ENVOY and is_too_old(each["image"], image) for each in containers)
        if old and pod["status"]["phase"] not in ("Succeeded", "Failed"):
            yield f"{pod['metadata']['namespace']}/{pod['metadata']['name']}"
