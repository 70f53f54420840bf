"""The guard: a record in the stack's state, and resource hooks that refuse what only the engine knows."""

import asyncio
from collections.abc import Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Any

import pulumi
from pulumi_kubernetes.core.v1 import PersistentVolume

from consul_cluster.changes.live_refusals import UNCONFIRMED, deleted, misleading_alias, released, unchecked
from consul_cluster.changes.record import ACCESSORS, MARK_SUFFIX, REVOKED_ACCESSORS
from consul_cluster.changes.refusals import Running, refusals
from consul_cluster.changes.stuck_pods import delete_stuck_pods, may_be_stuck
from consul_cluster.changes.update import Update
from consul_cluster.engine.hooks import hooked, resource_hook
from consul_cluster.engine.order import known_after
from consul_cluster.engine.output_values import UNKNOWN, hook_value, value_of
from consul_cluster.settings import CoreSettings

if TYPE_CHECKING:
    from pulumi_kubernetes.storage.v1 import StorageClass


class RefusedError(Exception):
    """A change that would break the running cluster; the message has the reason and the safe way."""


def create_guard(
    name: str,
    update: Update,
    others: Mapping[str, Any],
    fingerprints: Mapping[str, pulumi.Output[str]],
    accessors: pulumi.Output[list[str]],
    opts: pulumi.ResourceOptions,
) -> pulumi.Resource:
    """Create the record: the settings that a later change is compared with, and fingerprints of the keys.

    `accessors` are the accessor IDs of the declared ACL tokens. `others` is what add-ons record.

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
            _raise_all(refusals(update.last.values, compared, Running(fixed_volumes=fixed)))

    hooks = pulumi.ResourceHookBinding(before_update=[resource_hook(f"{name}-guard", refuse, previews=True)])
    return pulumi.Stash(
        name,
        input={
            **update.record,
            **others,
            **fingerprints,
            # A hook that waited for a failed read would never end.
            ACCESSORS: known_after(storage_classes, accessors),
            REVOKED_ACCESSORS: accessors.apply(update.revoked),
        },
        opts=hooked(opts, hooks),
    )


def created_once(update: Update, fingerprint: str, opts: pulumi.ResourceOptions) -> pulumi.ResourceOptions:
    """Return the options of a key, which must not be replaced if the record of a healthy cluster has its `fingerprint`.

    The record's hook would refuse the new value only when the state has lost the old one.
    """
    if not update.healthy or fingerprint not in update.last.values:
        return opts

    async def refuse(_args: pulumi.ResourceHookArgs) -> None:
        _raise_all(refusals(update.last.values, {fingerprint: UNKNOWN}))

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

    hook = resource_hook(f"{name}{MARK_SUFFIX}", refuse)
    opts = hooked(opts, pulumi.ResourceHookBinding(before_create=[hook], before_update=[hook]))
    value = update.confirmed.following(settings.model_dump(mode="json", by_alias=True))
    return pulumi.Stash(f"{name}{MARK_SUFFIX}", input=value, opts=opts)


class ServersGuard:
    """Refuses an update of the servers' StatefulSet that no pre-flight check of the same update has preceded.

    After an interrupted update, or a change by others, the StatefulSet may differ from the state while the pre-flight
    check's Job does not, so Pulumi would not run it again. The guard also compares the numbers of servers again: only
    the engine knows the refreshed number, and every change of the pod template.

    It also refuses to create or update the StatefulSet while a server's volume is Released: the server could not start.
    A StatefulSet that Kubernetes is deleting is not updated either: Pulumi would wait for its pods until the time-out.

    During an allowed update, it deletes the pods that would block the rolling update.
    """

    def __init__(
        self, name: str, volumes: Sequence[PersistentVolume], watch_seconds: int, opts: pulumi.ResourceOptions
    ) -> None:
        """Prepare the hooks; `name` is the component's name. `volumes` and `watch_seconds` are those of its servers."""
        self._name, self._watch_seconds = name, watch_seconds
        self._checked = False
        self._volumes = volumes
        self._opts = opts
        # The event loop keeps only weak references to tasks.
        self._tasks: list[asyncio.Task[None]] = []
        self._before_check = resource_hook(f"{name}-preflight", self._note_check, previews=True)
        self._with_volumes = resource_hook(f"{name}-volumes", self._refuse_released, previews=True)
        self._not_deleted = resource_hook(f"{name}-deleted", _refuse_deleted, previews=True)
        self._before_update = resource_hook(f"{name}-servers", self._refuse, previews=True)
        self._after_check = resource_hook(f"{name}-config", self._refuse_unchecked, previews=True)
        self._unblocked = resource_hook(f"{name}-stuck-pods", self._unblock)

    def check(self, opts: pulumi.ResourceOptions) -> pulumi.ResourceOptions:
        """Return the options of the pre-flight check's Job."""
        hooks = pulumi.ResourceHookBinding(before_create=[self._before_check])
        return hooked(opts, hooks)

    def config(self, opts: pulumi.ResourceOptions) -> pulumi.ResourceOptions:
        """Return the options of the ConfigMap of running agents. A new one has another name, so it restarts them."""
        return hooked(opts, pulumi.ResourceHookBinding(before_create=[self._after_check]))

    def servers(self, opts: pulumi.ResourceOptions) -> pulumi.ResourceOptions:
        """Return the options of the servers' StatefulSet, which must depend on the Job."""
        hooks = pulumi.ResourceHookBinding(
            before_create=[self._with_volumes],
            before_update=[self._not_deleted, self._with_volumes, self._before_update, self._unblocked],
        )
        return hooked(opts, hooks)

    def clients(self, opts: pulumi.ResourceOptions) -> pulumi.ResourceOptions:
        """Return the options of the clients' StatefulSet."""
        hooks = pulumi.ResourceHookBinding(before_update=[self._not_deleted, self._unblocked])
        return hooked(opts, hooks)

    async def _note_check(self, _args: pulumi.ResourceHookArgs) -> None:
        self._checked = True

    async def _refuse_unchecked(self, args: pulumi.ResourceHookArgs) -> None:
        if not self._checked:
            raise RefusedError(unchecked(args.urn))

    async def _refuse_released(self, _args: pulumi.ResourceHookArgs) -> None:
        # In the preview of a new volume, the status is None.
        live = [(await value_of(volume.status), await value_of(volume.metadata.name)) for volume in self._volumes]
        _raise_all(released([name for status, name in live if status and name and status.phase == "Released"]))

    async def _refuse(self, args: pulumi.ResourceHookArgs) -> None:
        before, after = await hook_value(args.old_inputs, "spec"), await hook_value(args.new_inputs, "spec")
        rolled = before["template"] != after["template"]
        servers, wanted = ({"serverReplicas": spec["replicas"]} for spec in (before, after))
        _raise_all(refusals(servers, wanted, Running(restarts=rolled)))
        # The update would take back the annotation of a `kubectl rollout restart`, and so restart the servers again.
        restarted = was_restarted(await hook_value(args.old_outputs, "spec"))
        if rolled or restarted or after["replicas"] < before["replicas"]:
            await self._refuse_unchecked(args)

    async def _unblock(self, args: pulumi.ResourceHookArgs) -> None:
        # Never true for a DaemonSet, which replaces such pods by itself.
        if may_be_stuck(await hook_value(args.old_outputs, "status")):
            before, after = await hook_value(args.old_inputs, "spec"), await hook_value(args.new_inputs, "spec")
            metadata = await hook_value(args.old_outputs, "metadata")
            generation = metadata["generation"] + (before["template"] != after["template"])
            watch = self._watch_seconds if args.name == self._name else 0
            # The update starts when the hook has returned.
            self._tasks.append(asyncio.create_task(delete_stuck_pods(metadata, generation, self._opts, watch)))


def was_restarted(spec: Mapping[str, Any]) -> bool:
    """Return whether the pods of a StatefulSet have the annotation of `kubectl rollout restart`."""
    metadata: dict[str, Any] = spec.get("template", {}).get("metadata") or {}
    annotations: dict[str, str] = metadata.get("annotations") or {}
    return "kubectl.kubernetes.io/restartedAt" in annotations


async def _refuse_deleted(args: pulumi.ResourceHookArgs) -> None:
    live = await hook_value(args.old_outputs, "metadata")
    if "deletionTimestamp" in live:
        kind = await hook_value(args.old_outputs, "kind")
        _raise_all([deleted(str(kind), live["namespace"], live["name"])])


def _raise_all(refused: Iterable[str]) -> None:
    if found := list(refused):
        raise RefusedError("\n".join(found))
