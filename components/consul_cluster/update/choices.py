"""Choose the servers' volumes if the settings name none: docs/adr/0052-choose-the-volumes-once.md. Pure."""

from collections.abc import Sequence
from itertools import cycle, islice
from typing import TypeVar

from consul_cluster.basics.identity import LOCAL_DISK_LABELS
from consul_cluster.resources.kubernetes.platform import Classes, Platform, listed
from consul_cluster.settings import CoreSettings, SettingsError
from consul_cluster.settings.problems import Problem
from consul_cluster.state.update import Update

_LABEL = ",".join(f"{key}={value}" for key, value in LOCAL_DISK_LABELS.items())


S = TypeVar("S", bound=CoreSettings)


def with_storage(settings: S, update: Update, platform: Platform, *, depends: bool = False) -> S:
    """Return the settings with a StorageClass or with nodes. With neither, Kubernetes assigns its default class.

    Raises SettingsError if Kubernetes has no place for the data, unless the component `depends` on other resources,
    which may create one.
    """
    if settings.names_storage:
        return settings
    storage_class, nodes = update.storage_class, update.last.values.get("storageNodes", ())
    if not update.healthy and not _can_be_kept(update, platform):
        storage_class, nodes = _choose(settings, platform, depends=depends)
    # Further servers share the nodes of the first ones.
    nodes = tuple(islice(cycle(nodes), max(len(nodes), settings.server_replicas)))
    return settings.model_copy(update={"storage_class": storage_class, "storage_nodes": nodes})


def _can_be_kept(update: Update, platform: Platform) -> bool:
    """Return whether an earlier attempt has chosen nodes or a class that Kubernetes has, as far as is known."""
    if chosen := update.last.values.get("storageNodes"):
        nodes = platform.nodes
        return not isinstance(nodes, Sequence) or {*chosen} <= {node.hostname for node in nodes}
    classes = platform.storage_classes
    return update.storage_class in classes.names if isinstance(classes, Classes) else bool(update.storage_class)


def _choose(settings: CoreSettings, platform: Platform, *, depends: bool) -> tuple[str, Sequence[str]]:
    nodes = platform.nodes if isinstance(platform.nodes, Sequence) else ()
    if with_disk := [node for node in nodes if node.matches(settings.node_selector | LOCAL_DISK_LABELS)]:
        usable = [node for node in with_disk if not node.obstacle(settings)] or with_disk
        return "", [node.hostname for node in usable[: settings.server_replicas]]
    if not isinstance(classes := platform.storage_classes, Classes):
        return "", ()
    if not classes.default and not depends:
        remedy = "Set storageClass" if classes.names else "Install a provisioner of volumes"
        other = f"create the directory {settings.storage_path} on nodes, and run kubectl label node NAME {_LABEL}"
        if unselected := [node.name for node in nodes if node.matches(LOCAL_DISK_LABELS)]:
            other = f"change nodeSelector, which matches none of the nodes with a disk: {listed(unselected)}"
        reason = f"this Kubernetes has no default StorageClass; it has {listed(classes.names)}. {remedy}; or {other}"
        raise SettingsError([Problem("storageClass", None, "", reason)])
    return classes.default, ()


def described_storage(chosen: CoreSettings) -> str:
    """Return the message about what `with_storage` has chosen."""
    place = "the default StorageClass"
    if chosen.storage_nodes:
        place = f"{chosen.storage_path} on the nodes {listed(dict.fromkeys(chosen.storage_nodes))}"
    elif chosen.storage_class:
        place = f"the StorageClass {chosen.storage_class}"
    return f"The servers' volumes: {place}. The stack keeps this choice"
