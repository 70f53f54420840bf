"""The guard: a record in the stack's state, and the hooks of the record, the keys and the mark."""

from collections.abc import Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Any

import pulumi

from consul_cluster.basics.identity import DAEMON_SET
from consul_cluster.engine.hooks import hooked, resource_hook
from consul_cluster.engine.order import known_after
from consul_cluster.engine.output_values import UNKNOWN, hook_value, value_of
from consul_cluster.settings import CoreSettings
from consul_cluster.state.record import ACCESSORS, MARK_SUFFIX, REVOKED_ACCESSORS, Accessors
from consul_cluster.state.update import Update
from consul_cluster.update.rules.changes import Running, refusals
from consul_cluster.update.rules.live_refusals import UNCONFIRMED, misleading_alias

if TYPE_CHECKING:
    from pulumi_kubernetes.storage.v1 import StorageClass


class RefusedError(Exception):
    """A change that would break the running cluster; the message has the reason and the safe way."""


def create_guard(
    name: str,
    update: Update,
    others: Mapping[str, Any],
    fingerprints: Mapping[str, pulumi.Output[str]],
    accessors: pulumi.Output[Accessors],
    opts: pulumi.ResourceOptions,
) -> pulumi.Resource:
    """Create the record: the settings that a later change is compared with, and fingerprints of the keys.

    `others` is what add-ons record.

    All resources except the keys must depend on the record. Its hook refuses what refused_changes cannot know: a key
    with another value, and larger volumes of a StorageClass that does not allow them.
    """
    storage_classes = _storage_classes(name, update, opts)

    async def refuse(args: pulumi.ResourceHookArgs) -> None:
        if not update.last.values:
            raise RefusedError(misleading_alias(name))
        if update.healthy:
            after = await hook_value(args.new_inputs, "input")
            fixed = not all([await value_of(each.allow_volume_expansion) for each in storage_classes])
            compared = {key: after[key] for key in (*fingerprints, "storageSize")}
            raise_all(refusals(update.last.values, compared, Running(fixed_volumes=fixed)))

    hooks = pulumi.ResourceHookBinding(before_update=[resource_hook(f"{name}-guard", refuse, previews=True)])
    return pulumi.Stash(
        name,
        input={
            **update.record,
            **others,
            **fingerprints,
            # A hook that waited for a failed read would never end.
            ACCESSORS: known_after(storage_classes, accessors.apply(lambda ids: sorted(ids.declared))),
            REVOKED_ACCESSORS: accessors.apply(lambda ids: sorted(ids.revoked)),
        },
        opts=hooked(_without_diff(opts), hooks),
    )


def created_once(update: Update, fingerprint: str, opts: pulumi.ResourceOptions) -> pulumi.ResourceOptions:
    """Return the options of a key, which must not be replaced if the record of a healthy cluster has its `fingerprint`.

    The record's hook would refuse the new value only when the state has lost the old one.
    """
    if not update.healthy or fingerprint not in update.last.values:
        return opts

    async def refuse(_args: pulumi.ResourceHookArgs) -> None:
        raise_all(refusals(update.last.values, {fingerprint: UNKNOWN}))

    return hooked(opts, pulumi.ResourceHookBinding(before_create=[resource_hook(fingerprint, refuse, previews=True)]))


def _storage_classes(name: str, update: Update, opts: pulumi.ResourceOptions) -> list["StorageClass"]:
    """Read the StorageClass whose volumes this update enlarges, if there is one.

    The API server refuses to enlarge the volumes of some classes, but Pulumi's preview does not say so.
    """
    if not update.enlarged_class:
        return []
    # Few updates need this module, and its import takes time.
    from pulumi_kubernetes.storage.v1 import StorageClass

    return [StorageClass.get(f"{name}-storage", update.enlarged_class, opts)]


def mark_healthy(
    name: str,
    settings: CoreSettings,
    update: Update,
    checks: Sequence[pulumi.Output[bool]],
    opts: pulumi.ResourceOptions,
) -> pulumi.Stash:
    """Create and return the mark of a healthy cluster, with what its health check has confirmed.

    `opts` must make it depend on the health check, and protect it in production: a cluster that lost it could start
    over. A hook refuses to write it unless all `checks` are true: the health check may be left out of the update.
    """

    async def refuse(_args: pulumi.ResourceHookArgs) -> None:
        if not all([await value_of(each) for each in checks]):
            raise RefusedError(UNCONFIRMED)

    async def report(_args: pulumi.ResourceHookArgs) -> None:
        pulumi.info(verified(name, settings))

    hook, reports = resource_hook(f"{name}{MARK_SUFFIX}", refuse), resource_hook(f"{name}-verified", report)
    hooks = pulumi.ResourceHookBinding(before_create=[hook], before_update=[hook], after_create=[reports])
    opts = hooked(_without_diff(opts), hooks)
    value = update.confirmed.following(settings.model_dump(mode="json", by_alias=True))
    return pulumi.Stash(f"{name}{MARK_SUFFIX}", input=value, opts=opts)


def verified(name: str, settings: CoreSettings) -> str:
    """Return what the health check has confirmed. Pure."""
    clients = "one on each node" if settings.client_kind == DAEMON_SET else settings.client_replicas
    return (
        f"Verified: the cluster {name} has a leader, and all its agents are alive (voting servers: "
        f"{settings.server_replicas}, clients: {clients}). Each serves its certificate, and has the gossip key"
        f"{' and its ACL token' * settings.acl_enabled}"
    )


def _without_diff(opts: pulumi.ResourceOptions) -> pulumi.ResourceOptions:
    return pulumi.ResourceOptions.merge(opts, pulumi.ResourceOptions(hide_diffs=["input", "output"]))


def raise_all(refused: Iterable[str]) -> None:
    """Raise RefusedError if there are messages."""
    if found := list(refused):
        raise RefusedError("\n".join(found))
