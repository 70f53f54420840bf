"""Keep the volumes of a production cluster when their claims are deleted, whatever their StorageClass says."""

import asyncio
import json
from collections.abc import Sequence

import pulumi

from consul_cluster.basics.kubectl import Kubectl, KubectlError, Object, not_checked
from consul_cluster.engine.failures import has_failed
from consul_cluster.engine.provider_config import kubectl_of
from consul_cluster.engine.stack import is_connected
from consul_cluster.update.live.findings import by_name
from consul_cluster.update.live.obstacles import read_volumes

_RETAIN = json.dumps({"spec": {"persistentVolumeReclaimPolicy": "Retain"}})


def deletable_volumes(objects: Sequence[Object]) -> list[str]:
    """Return the names of the volumes that Kubernetes deletes with their claims. Pure."""
    volumes = by_name(objects, "PersistentVolume").items()
    return sorted(name for name, volume in volumes if volume["spec"].get("persistentVolumeReclaimPolicy") != "Retain")


def described_retention(volumes: Sequence[str]) -> str:
    """Return what an update does to these volumes. Pure."""
    return f"The volumes {', '.join(volumes)} get the reclaim policy Retain, so that they outlive their claims"


async def retain_volumes(
    namespace: str, claims: Sequence[str], after: pulumi.Resource, opts: pulumi.ResourceOptions
) -> None:
    """Give the volumes of the claims the reclaim policy Retain, when the resource `after` has been updated.

    The volumes are no resources of the stack: a provisioner creates and names them while the servers start.
    """
    if pulumi.runtime.is_dry_run() or not is_connected() or await has_failed(after):
        return
    try:
        await asyncio.to_thread(_retain, await kubectl_of(opts), namespace, claims)
    except KubectlError as error:
        pulumi.info(not_checked({"whether the servers' volumes outlive their claims": error}))


def _retain(kubectl: Kubectl, namespace: str, claims: Sequence[str]) -> None:
    bound = kubectl.objects(namespace, "persistentvolumeclaims", *claims, "--ignore-not-found")
    if not (volumes := deletable_volumes(read_volumes(kubectl, bound))):
        return
    try:
        kubectl.run("patch", "persistentvolumes", *volumes, f"--patch={_RETAIN}")
    except KubectlError as error:
        pulumi.warn(
            f"Kubernetes would delete the servers' data with their claims: {error}. Ask an administrator to run "
            f"kubectl patch persistentvolumes {' '.join(volumes)} --patch='{_RETAIN}'"
        )
