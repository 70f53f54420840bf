"""Before an upgrade of Consul, find the Envoys that it would refuse: docs/reference/versions.md, Envoy."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import partial
from typing import Any

from consul_cluster.addons.mesh.envoy_versions import is_too_old, oldest_envoy
from consul_cluster.addons.mesh.names import ENVOY
from consul_cluster.all_settings import Settings
from consul_cluster.basics.consul_versions import dotted
from consul_cluster.basics.kubectl import Kubectl, KubectlError, check_uid
from consul_cluster.basics.naming import Naming
from consul_cluster.resources.contribution import Inquiry, Question
from consul_cluster.settings import Problem
from consul_cluster.state.update import Update

_NAMED_PODS = 5

# The answer has every pod of the mesh.
_ANSWER_SECONDS = 60


def envoy_inquiries(naming: Naming, settings: Settings, update: Update) -> list[Inquiry]:
    """Return the search for old Envoys, if this update upgrades to a Consul that drops old versions of Envoy."""
    running = update.confirmed.image or settings.image
    if not settings.envoy_namespaces or oldest_envoy(settings.image) <= oldest_envoy(running):
        return []
    arguments = (naming, update.servers_uid, (*settings.envoy_namespaces,), settings.image)
    return [Inquiry([Question("running Envoys", _old_envoys, arguments, _ANSWER_SECONDS)], partial(_judge, settings))]


def _old_envoys(naming: Naming, uid: str, namespaces: Sequence[str], image: str, kubectl: Kubectl) -> tuple[str, ...]:
    check_uid(kubectl.get(naming.namespace, "statefulset", naming.name), uid)
    return tuple(pods_with_old_envoy((pod for each in namespaces for pod in kubectl.objects(each, "pods")), image))


def _judge(settings: Settings, answers: Sequence[Sequence[str] | KubectlError]) -> Iterator[Problem | str]:
    """Yield a problem if `envoyImage` or the Envoy of a pod is outdated, and a warning if the pods are not known."""
    (pods,) = answers
    image, needed = settings.image, oldest_envoy(settings.image)
    outdated = ["envoyImage"] if is_too_old(settings.envoy_image, image) else []
    if isinstance(pods, KubectlError):
        yield f"Cannot check that all pods in the mesh have Envoy {dotted(needed)} or later: {pods}"
    else:
        outdated += pods
    if outdated:
        more = len(outdated) - _NAMED_PODS
        reason = (
            f"it needs Envoy {dotted(needed)} or later, and an older one is in {', '.join(outdated[:_NAMED_PODS])}"
            f"{f' and {more} more' if more > 0 else ''}. Set image back, run pulumi up with such an envoyImage, "
            "replace the pods in the mesh, and then upgrade Consul"
        )
        yield settings.problem("image", image, reason)


def pods_with_old_envoy(pods: Iterable[Mapping[str, Any]], image: str) -> Iterator[str]:
    """Yield NAMESPACE/POD for each pod that has not ended, and whose Envoy is too old for an image of Consul."""
    for pod in pods:
        containers = [*pod["spec"].get("initContainers", ()), *pod["spec"]["containers"]]
        old = any(each["name"] == ENVOY and is_too_old(each["image"], image) for each in containers)
        if old and pod["status"]["phase"] not in ("Succeeded", "Failed"):
            yield f"{pod['metadata']['namespace']}/{pod['metadata']['name']}"
