"""Choose what the settings leave open: the volumes, the images, and the Ingress. Pure."""

from collections.abc import Sequence
from itertools import cycle, islice
from typing import TypeVar

from consul_cluster.basics.identity import LOCAL_DISK_LABELS, LOCAL_IMAGE_LABEL
from consul_cluster.resources.kubernetes.platform import Classes, Platform, listed
from consul_cluster.settings import CoreSettings
from consul_cluster.state.update import Update

S = TypeVar("S", bound=CoreSettings)


def with_storage(settings: S, update: Update, platform: Platform) -> S:
    """Return the settings with a StorageClass or with nodes: docs/adr/0052-choose-the-volumes-once.md.

    With neither, Kubernetes assigns its default class.
    """
    if settings.names_storage:
        return settings
    storage_class, nodes = update.storage_class, update.last.storage_nodes
    if not update.healthy and not _can_be_kept(update, platform):
        storage_class, nodes = _choose(settings, platform)
    # Further servers share the nodes of the first ones.
    nodes = tuple(islice(cycle(nodes), max(len(nodes), settings.server_replicas)))
    return settings.model_copy(update={"storage_class": storage_class, "storage_nodes": nodes})


def _can_be_kept(update: Update, platform: Platform) -> bool:
    """Return whether an earlier attempt has chosen nodes or a class that Kubernetes has, as far as is known."""
    if chosen := update.last.storage_nodes:
        nodes = platform.nodes
        return not isinstance(nodes, Sequence) or {*chosen} <= {node.hostname for node in nodes}
    classes = platform.storage_classes
    return update.storage_class in classes.names if isinstance(classes, Classes) else bool(update.storage_class)


def _choose(settings: CoreSettings, platform: Platform) -> tuple[str, Sequence[str]]:
    nodes = platform.nodes if isinstance(platform.nodes, Sequence) else ()
    if with_disk := [node for node in nodes if node.matches(settings.node_selector | LOCAL_DISK_LABELS)]:
        usable = [node for node in with_disk if not node.obstacle(settings)] or with_disk
        return "", [node.hostname for node in usable[: settings.server_replicas]]
    classes = platform.storage_classes
    return classes.default if isinstance(classes, Classes) else "", ()


def described_storage(chosen: CoreSettings) -> str:
    """Return the message about what `with_storage` has chosen."""
    place = "the default StorageClass"
    if chosen.storage_nodes:
        place = f"{chosen.storage_path} on the nodes {listed(dict.fromkeys(chosen.storage_nodes))}"
    elif chosen.storage_class:
        place = f"the StorageClass {chosen.storage_class}"
    return f"The servers' volumes: {place}. The stack keeps this choice"


def local_images(settings: CoreSettings, update: Update, platform: Platform) -> dict[str, str]:
    """Return the images that take the place of defaults on the local Kubernetes, by the setting's name.

    That Kubernetes cannot pull images, so its nodes have a label with the tag of each image that they have.
    """
    if not isinstance(nodes := platform.nodes, Sequence):
        # Without an answer, the defaults would look like an upgrade.
        kept = update.last.local_images.items() if update.healthy else ()
        return {name: image for name, image in kept if name not in settings.model_fields_set}
    images: dict[str, str] = {}
    for entry in settings.entries():
        if entry.setting.built_locally and entry.name not in settings.model_fields_set:
            repository, _, default = entry.default.rpartition(":")
            tags = {node.labels.get(LOCAL_IMAGE_LABEL + repository.rpartition("/")[2], default) for node in nodes}
            if len(tags) == 1 and tags != {default}:
                images[entry.name] = f"{repository}:{tags.pop()}"
    return images


def without_local_ingress(settings: CoreSettings, platform: Platform) -> CoreSettings:
    """Return the settings without an Ingress that is meant for the local Kubernetes, if this is another one.

    The AWS Load Balancer Controller refuses every Ingress whose class does not exist:
    https://github.com/kubernetes-sigs/aws-load-balancer-controller/pull/1902
    """
    classes = platform.ingress_classes
    if settings.ingress_is_local and isinstance(classes, Classes) and settings.ingress_class not in classes.names:
        return settings.model_copy(update={"ingress_enabled": False})
    return settings
