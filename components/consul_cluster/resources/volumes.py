"""The servers' volumes: one each, from a StorageClass or on a node's own disk."""

from collections.abc import Sequence
from dataclasses import dataclass

import pulumi
import pulumi_random as random
from pulumi_kubernetes.core.v1 import PersistentVolume, PersistentVolumeClaim, PersistentVolumeClaimSpecArgsDict
from pulumi_kubernetes.core.v1 import PersistentVolumeClaimArgsDict as ClaimArgs

from consul_cluster.basics.identity import HOSTNAME_LABEL, SERVER
from consul_cluster.engine.mocks import computed
from consul_cluster.resources.kubernetes.annotations import PATCH_FORCE, SKIP_AWAIT
from consul_cluster.resources.kubernetes.cluster import Cluster
from consul_cluster.resources.kubernetes.protection import protected, retained

# No StorageClass has this name, so a claim binds only to an existing volume of this class, and creates no new one.
_MANUAL_CLASS = "manual"


@dataclass(frozen=True)
class Storage:
    """The volumes and their claims, the claim template of the servers' pods, and the folder that holds the data.

    `name` is the name of the claim template. `sub_path` is the folder, and may contain $(POD_NAME). It is None if each
    volume is a file system of its own.
    """

    name: str
    volumes: Sequence[PersistentVolume]
    claims: Sequence[PersistentVolumeClaim]
    claim: ClaimArgs
    sub_path: pulumi.Output[str] | None

    def claim_names(self, servers: Sequence[str]) -> list[str]:
        """Return the names of the claims of these servers."""
        return [f"{self.name}-{server}" for server in servers]


def create_storage(cluster: Cluster, opts: pulumi.ResourceOptions) -> Storage:
    """Create a claim for each server, and a PersistentVolume for each of `storage_nodes`.

    A removed server keeps its claim, unless its node has left the list.
    If there are more nodes than servers, the last volumes are unused, or hold the data of removed servers.
    """
    naming, settings, update = cluster.naming, cluster.settings, cluster.update
    # In production the claims of an earlier attempt remain, so the volumes of the next one have other names.
    suffix = f"-{update.attempt}" if update.attempt > 1 else ""
    name = f"data{suffix}"
    spec: PersistentVolumeClaimSpecArgsDict = {
        "access_modes": ["ReadWriteOnce"],
        "resources": {"requests": {"storage": settings.storage_size}},
    }
    # Without a name, Kubernetes assigns its default class.
    if settings.names_storage:
        spec["storage_class_name"] = settings.storage_class or _MANUAL_CLASS
    # A claim that got the default class would be replaced when a later update names that class.
    kept = ["spec.storageClassName"] if update.healthy and settings.storage_class else None
    template: ClaimArgs = {"metadata": {"name": name, "labels": naming.labels(SERVER)}, "spec": spec}
    volumes = [
        _local_volume(cluster, ordinal, f"{name}-{server}", opts)
        for ordinal, server in enumerate(naming.server_pods(len(settings.storage_nodes)))
    ]
    # A StatefulSet takes claims that exist, and creates those that do not. It would not enlarge them, nor delete them
    # before the volumes. These are as it creates them, without the volume's name: with the name, an update would
    # replace a claim that the StatefulSet has created again. Do not wait for a claim to bind: it may wait for the
    # server's pod, and a hook of the servers says why one cannot bind to its volume.
    claims = [
        PersistentVolumeClaim(
            naming.volume_resource(ordinal),
            metadata={**cluster.metadata(f"{name}-{server}", SERVER), "annotations": {**SKIP_AWAIT, **PATCH_FORCE}},
            spec=spec,
            opts=pulumi.ResourceOptions.merge(
                _with_data(cluster, opts),
                pulumi.ResourceOptions(depends_on=volumes[ordinal : ordinal + 1], ignore_changes=kept),
            ),
        )
        for ordinal, server in enumerate(naming.server_pods(update.servers_so_far))
    ]
    if not settings.storage_nodes:
        return Storage(name, volumes, claims, template, None)

    # Each cluster gets a new folder: a destroyed cluster may have left its data, with other keys, on the same disk.
    folder = random.RandomId(f"{naming.name}-storage", byte_length=4, opts=protected(opts, when=update.protects_keys))
    path = computed(folder.hex).apply(lambda id_: f"{naming.namespace}-{id_}{suffix}/$(POD_NAME)")
    return Storage(name, volumes, claims, template, path)


def _local_volume(cluster: Cluster, ordinal: int, claim: str, opts: pulumi.ResourceOptions) -> PersistentVolume:
    """Create a `local` volume on the node of a server that only this server's claim can bind.

    Without the claimRef, a server could bind the volume with another server's data.
    """
    naming, settings, update = cluster.naming, cluster.settings, cluster.update
    node = settings.storage_nodes[ordinal]
    if ordinal < update.servers_so_far:
        opts = _with_data(cluster, opts)
    if ordinal >= update.last.servers_so_far and not update.starts_over:
        # It can move to another node, but Kubernetes cannot change the node of a volume. A cluster that starts over has
        # volumes of other names, and the pods of the earlier attempt may still use the old ones.
        moved = pulumi.ResourceOptions(replace_on_changes=["spec.nodeAffinity"], delete_before_replace=True)
        opts = pulumi.ResourceOptions.merge(opts, moved)
    return PersistentVolume(
        naming.volume_resource(ordinal),
        metadata={"name": f"{naming.namespace}-{claim}", "labels": naming.labels(SERVER)},
        spec={
            "capacity": {"storage": settings.storage_size},
            "access_modes": ["ReadWriteOnce"],
            "persistent_volume_reclaim_policy": "Retain",
            "storage_class_name": _MANUAL_CLASS,
            "claim_ref": {
                "api_version": "v1",
                "kind": "PersistentVolumeClaim",
                "namespace": cluster.namespace,
                "name": claim,
            },
            "local": {"path": settings.storage_path},
            "node_affinity": {
                "required": {
                    "node_selector_terms": [
                        {"match_expressions": [{"key": HOSTNAME_LABEL, "operator": "In", "values": [node]}]}
                    ]
                }
            },
        },
        opts=opts,
    )


def _with_data(cluster: Cluster, opts: pulumi.ResourceOptions) -> pulumi.ResourceOptions:
    """Return the options of a volume, or of its claim, that may have data."""
    opts = retained(opts, when=cluster.settings.production)
    return protected(opts, when=cluster.update.protects_data)
