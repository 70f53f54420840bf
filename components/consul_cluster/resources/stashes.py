"""The record and the mark: the two values that the stack's state keeps for the next update."""

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

import pulumi

from consul_cluster.settings import CoreSettings
from consul_cluster.state.record import ACCESSORS, MARK_SUFFIX, REVOKED_ACCESSORS, Accessors
from consul_cluster.state.update import Update

if TYPE_CHECKING:
    from pulumi_kubernetes.storage.v1 import StorageClass


def create_record(
    name: str, values: Mapping[str, Any], accessors: pulumi.Output[Accessors], opts: pulumi.ResourceOptions
) -> pulumi.Stash:
    """Create the record. All resources except the keys must depend on it, because its hook may refuse the update."""
    return pulumi.Stash(
        name,
        input={
            **values,
            ACCESSORS: accessors.apply(lambda ids: sorted(ids.declared)),
            REVOKED_ACCESSORS: accessors.apply(lambda ids: sorted(ids.revoked)),
        },
        opts=_without_diff(opts),
    )


def read_storage_classes(name: str, update: Update, opts: pulumi.ResourceOptions) -> list["StorageClass"]:
    """Read the StorageClass whose volumes this update enlarges, if there is one.

    The API server refuses to enlarge the volumes of some classes, but Pulumi's preview does not say so.
    """
    if not update.enlarged_class:
        return []
    # Few updates need this module, and its import takes time.
    from pulumi_kubernetes.storage.v1 import StorageClass

    return [StorageClass.get(f"{name}-storage", update.enlarged_class, opts)]


def mark_healthy(name: str, settings: CoreSettings, update: Update, opts: pulumi.ResourceOptions) -> pulumi.Stash:
    """Create the mark of a healthy cluster, with what its health check has confirmed.

    `opts` must make it depend on the health check, and protect it in production: a cluster that lost it could start
    over.
    """
    value = update.confirmed.following(settings.model_dump(mode="json", by_alias=True))
    return pulumi.Stash(f"{name}{MARK_SUFFIX}", input=value, opts=_without_diff(opts))


def _without_diff(opts: pulumi.ResourceOptions) -> pulumi.ResourceOptions:
    return pulumi.ResourceOptions.merge(opts, pulumi.ResourceOptions(hide_diffs=["input", "output"]))
