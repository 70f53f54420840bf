"""Before an upgrade of Consul, find the Envoys that it would refuse: docs/versions.md, Envoy."""

import json
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

import pulumi

from consul_cluster.changes.current_context import check_uid, kubectl
from consul_cluster.changes.update import Update
from consul_cluster.consul_versions import dotted, is_too_old, oldest_envoy
from consul_cluster.engine.stack import is_connected
from consul_cluster.identity import ENVOY
from consul_cluster.naming import Naming
from consul_cluster.settings import Problem, Settings

_KUBECTL_SECONDS = 60
_NAMED_PODS = 5


def outdated_envoys(naming: Naming, settings: Settings, update: Update) -> Iterator[Problem]:
    """Yield a problem if this update upgrades Consul to a version for which a declared or running Envoy is too old.

    Only warn if kubectl cannot list the pods.
    """
    image, needed = settings.image, oldest_envoy(settings.image)
    if not settings.envoy_namespaces or needed <= oldest_envoy(update.confirmed.get("image", image)):
        return
    outdated = ["envoyImage"] if is_too_old(settings.envoy_image, image) else []
    try:
        outdated += pods_with_old_envoy(_pods(naming, settings, update), image)
    except (OSError, json.JSONDecodeError) as error:
        pulumi.warn(f"Cannot check that all pods in the mesh have Envoy {dotted(needed)} or later: {error}")
    if outdated:
        more = len(outdated) - _NAMED_PODS
        reason = (
            f"it needs Envoy {dotted(needed)} or later, and an older one is in {', '.join(outdated[:_NAMED_PODS])}"
            f"{f' and {more} more' if more > 0 else ''}. Set image back, run pulumi up with such an envoyImage, "
            "replace the pods in the mesh, and then upgrade Consul"
        )
        yield settings.problem("image", image, reason)._replace(allowed="")


def pods_with_old_envoy(pods: Iterable[Mapping[str, Any]], image: str) -> Iterator[str]:
    """Yield NAMESPACE/POD for each pod that has not ended, and whose Envoy is too old for an image of Consul. Pure."""
    for pod in pods:
        containers = [*pod["spec"].get("initContainers", ()), *pod["spec"]["containers"]]
        old = any(each["name"] == ENVOY and is_too_old(each["image"], image) for each in containers)
        if old and pod["status"]["phase"] not in ("Succeeded", "Failed"):
            yield f"{pod['metadata']['namespace']}/{pod['metadata']['name']}"


def _pods(naming: Naming, settings: Settings, update: Update) -> Iterator[Mapping[str, Any]]:
    """Yield the pods of the namespaces with Envoys. Raises OSError."""

    def get(namespace: str, *what: str) -> Any:
        return json.loads(kubectl("--namespace", namespace, "get", *what, "--output=json", seconds=_KUBECTL_SECONDS))

    if not is_connected():
        raise OSError("this preview does not read from Kubernetes")
    check_uid(get(naming.namespace, "statefulset", naming.name), update.servers_uid)
    for namespace in settings.envoy_namespaces:
        yield from get(namespace, "pods")["items"]
