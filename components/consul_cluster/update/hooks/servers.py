"""The hooks around the servers, for what only the engine knows: whether this update changes them. See README.md."""

import asyncio
import json
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

import pulumi
from pulumi_kubernetes.core.v1 import PersistentVolume

from consul_cluster.basics.identity import REVISION_ANNOTATION
from consul_cluster.basics.kubectl import KubectlError, Object
from consul_cluster.engine.hooks import hooked, resource_hook
from consul_cluster.engine.output_values import hook_value, value_of
from consul_cluster.engine.provider_config import kubectl_of
from consul_cluster.engine.stack import is_connected
from consul_cluster.resources.agents.stateful_sets import watch_seconds
from consul_cluster.resources.jobs.preflight import Preflight
from consul_cluster.resources.jobs.repeated_job import run_again
from consul_cluster.resources.jobs.script_job import JOB_MINUTES, run_of
from consul_cluster.resources.kubernetes.pod_state import paused_rollout
from consul_cluster.resources.kubernetes.wait_reasons import watching_job
from consul_cluster.state.stack_state import servers_in
from consul_cluster.update.decide import Plan
from consul_cluster.update.hooks.guard import RefusedError, raise_all
from consul_cluster.update.hooks.restarts import changed_fields
from consul_cluster.update.hooks.stuck_pods import delete_stuck_pods, may_be_stuck
from consul_cluster.update.hooks.stuck_servers import report_stuck_servers
from consul_cluster.update.live.addresses import correct_addresses
from consul_cluster.update.live.findings import Finding
from consul_cluster.update.live.obstacles import obstacles, read_surroundings
from consul_cluster.update.rules.changes import Running, refusals
from consul_cluster.update.rules.live_refusals import FOREIGN_ROLLOUT, LEFT_OUT, blocked, deleted, released, unchecked

# For one call of kubectl, which may delete the pods of a hundred clients.
_REPAIR_SECONDS = 60


class ServersGuard:
    """Lets an update restart or remove servers only after a pre-flight check, and only if new pods can start."""

    preflight: Preflight
    """The pre-flight check. It needs the options of `check`, so it comes later."""

    def __init__(self, plan: Plan, volumes: Sequence[PersistentVolume], opts: pulumi.ResourceOptions) -> None:
        """Prepare the hooks. `volumes` are those of the servers."""
        self._plan, self._volumes, self._opts = plan, volumes, opts
        self._checked = False
        # The event loop keeps only weak references to tasks.
        self._tasks: list[asyncio.Task[None]] = []
        self._reports: asyncio.Task[None] | None = None
        name = plan.naming.name
        self._before_check = resource_hook(f"{name}-preflight", self._begin_check, previews=True)
        self._after_job = resource_hook(f"{name}-checked", self._end_check)
        self._with_volumes = resource_hook(f"{name}-volumes", self._refuse_released, previews=True)
        self._not_deleted = resource_hook(f"{name}-deleted", _refuse_deleted, previews=True)
        self._before_update = resource_hook(f"{name}-servers", self._guard_restart, previews=True)
        self._after_check = resource_hook(f"{name}-config", self._require_check, previews=True)
        self._unblocked = resource_hook(f"{name}-stuck-pods", self._unblock)

    def check(self, opts: pulumi.ResourceOptions) -> pulumi.ResourceOptions:
        """Return the options of the pre-flight check's Job."""
        return hooked(
            opts, pulumi.ResourceHookBinding(before_create=[self._before_check], after_create=[self._after_job])
        )

    def config(self, opts: pulumi.ResourceOptions) -> pulumi.ResourceOptions:
        """Return the options of the ConfigMap of running agents. A new one has another name, so it restarts them."""
        return hooked(opts, pulumi.ResourceHookBinding(before_create=[self._after_check]))

    def servers(self, opts: pulumi.ResourceOptions) -> pulumi.ResourceOptions:
        """Return the options of the servers' StatefulSet, which must depend on the Job."""
        updated = [self._not_deleted, self._with_volumes, self._before_update, self._unblocked]
        return hooked(opts, pulumi.ResourceHookBinding(before_create=[self._with_volumes], before_update=updated))

    def clients(self, opts: pulumi.ResourceOptions) -> pulumi.ResourceOptions:
        """Return the options of the clients' StatefulSet."""
        return hooked(opts, pulumi.ResourceHookBinding(before_update=[self._not_deleted, self._unblocked]))

    async def _begin_check(self, _args: pulumi.ResourceHookArgs) -> None:
        """Note that the check runs. It could not pass while agents advertise wrong addresses."""
        self._checked = True
        if pulumi.runtime.is_dry_run():
            return
        if self._plan.has_stuck_servers:
            naming = self._plan.naming
            servers = naming.server_pods(self._plan.settings.server_replicas)
            self._reports = asyncio.create_task(report_stuck_servers(await kubectl_of(self._opts), naming, servers))
        if not self._plan.moves:
            return
        try:
            kubectl = replace(await kubectl_of(self._opts), seconds=_REPAIR_SECONDS)
            restarted = await asyncio.to_thread(correct_addresses, kubectl, self._plan.naming, self._plan.moves)
        except KubectlError as error:
            raise RefusedError(f"Cannot correct the agents' addresses: {error}. Then run pulumi up again") from None
        if restarted:
            pulumi.info(f"Restarted the agents that advertised an old address: {', '.join(restarted)}")

    async def _end_check(self, _args: pulumi.ResourceHookArgs) -> None:
        if self._reports:
            self._reports.cancel()

    async def _require_check(self, args: pulumi.ResourceHookArgs) -> None:
        """Run the pre-flight check, unless Pulumi has run it in this update."""
        if self._checked:
            return
        if not await value_of(self.preflight.current):
            raise RefusedError(LEFT_OUT)
        pulumi.info("The servers differ from their declaration, so the update runs the pre-flight check again")
        if not pulumi.runtime.is_dry_run():
            naming, job = self._plan.naming, await value_of(run_of(self.preflight.job))
            metadata = {"namespace": naming.namespace, "labels": naming.workload_labels(naming.preflight)}
            try:
                with watching_job(metadata, JOB_MINUTES, self._opts):
                    failure = await run_again(await kubectl_of(self._opts), naming.namespace, job or "")
            except KubectlError as error:
                raise RefusedError(unchecked(args.urn, str(error))) from None
            raise_all(filter(None, [failure]))
        self._checked = True

    async def _refuse_released(self, _args: pulumi.ResourceHookArgs) -> None:
        # In the preview of a new volume, the status is None.
        live = [(await value_of(volume.status), await value_of(volume.metadata.name)) for volume in self._volumes]
        raise_all(released([name for status, name in live if status and name and status.phase == "Released"]))

    async def _guard_restart(self, args: pulumi.ResourceHookArgs) -> None:
        """Compare the old servers with the new ones. Only the engine has both after the refresh and the transforms."""
        old, new, live = [await _object(each) for each in (args.old_inputs, args.new_inputs, args.old_outputs)]
        fields = any(changed_fields(old["spec"]["template"], new["spec"]["template"], "spec.template"))
        if interrupted := self._plan.interrupted.get(args.urn):
            old = live = interrupted
            fields = fields or (_revision(live) != _revision(new) and servers_in(live) == servers_in(new))
        running, wanted = ({"serverReplicas": servers_in(each)} for each in (old, new))
        raise_all(refusals(running, wanted, Running(restarts=fields)))
        edited = was_edited(live)
        if edited and not fields and not self._checked and _is_rolling(live):
            raise RefusedError(FOREIGN_ROLLOUT)
        # With an unknown setting, the new pod is unknown too.
        if (fields or edited) and self._plan.update.healthy and not self._plan.settings.origin.unknown:
            await self._refuse_obstacles({**new, "metadata": live["metadata"]}, live)
        if fields or edited or wanted["serverReplicas"] < running["serverReplicas"]:
            await self._require_check(args)

    async def _refuse_obstacles(self, new: Object, live: Object) -> None:
        # The update itself removes a strategy that kubectl has set.
        paused = "" if was_edited(live, "f:updateStrategy") else paused_rollout(live)
        found = [Finding(paused)] if paused else []
        try:
            around = await asyncio.to_thread(read_surroundings, await kubectl_of(self._opts), new, live)
            found, unanswered = [*found, *obstacles(new, around)], around.unchecked
        except KubectlError as error:
            unanswered = f"Not checked: whether the servers' new pods can start. The reason: {error}"
        if unanswered and is_connected():
            pulumi.info(unanswered)
        settings = self._plan.settings
        if pulumi.runtime.is_dry_run():
            # The update creates the stack's own objects first, and the plan has warned of the user's. Resources on
            # which the component depends may remove any obstacle.
            depends = self._plan.depends
            found = [each._replace(certain=each.certain and not depends) for each in found if not each.missing]
        refused = [each.text for each in found if each.certain and not settings.allow_degraded]
        for finding in found:
            if finding.text not in refused:
                pulumi.warn(finding.text)
        raise_all(blocked(refused))

    async def _unblock(self, args: pulumi.ResourceHookArgs) -> None:
        # Never true for a DaemonSet, which replaces such pods by itself.
        interrupted = self._plan.interrupted.get(args.urn)
        old, new, live = [await _object(each) for each in (args.old_inputs, args.new_inputs, args.old_outputs)]
        if may_be_stuck((interrupted or live)["status"]):
            metadata = (interrupted or live)["metadata"]
            changes = old["spec"]["template"] != new["spec"]["template"]
            generation = metadata["generation"] + (_revision(interrupted) != _revision(new) if interrupted else changes)
            watch = watch_seconds(self._plan.settings) if args.name == self._plan.naming.name else 0
            # The update starts when the hook has returned.
            self._tasks.append(asyncio.create_task(delete_stuck_pods(metadata, generation, self._opts, watch)))


def was_edited(stateful_set: Object, field: str = "f:template") -> bool:
    """Return whether kubectl has set a field of the spec, as `kubectl rollout restart` does. Pure.

    Any update removes what kubectl has set (fixCSAFieldManagers in Pulumi's provider), although it shows no difference.
    """
    return any(
        entry["manager"].startswith("kubectl") and field in entry.get("fieldsV1", {}).get("f:spec", {})
        for entry in stateful_set["metadata"].get("managedFields", ())
    )


def _is_rolling(stateful_set: Object) -> bool:
    return stateful_set["status"].get("currentRevision") != stateful_set["status"].get("updateRevision")


def _revision(stateful_set: Object) -> str:
    return stateful_set["metadata"].get("annotations", {}).get(REVISION_ANNOTATION, "")


async def _object(values: Mapping[str, Any] | None) -> Object:
    """Return what a hook gets as Kubernetes has it: with integers, and a name for what a preview does not know."""
    parts = {key: await hook_value(values, key) for key in ("metadata", "spec", "status")}
    return json.loads(json.dumps(parts, default=lambda _: "unknown"), parse_float=lambda text: int(float(text)))


async def _refuse_deleted(args: pulumi.ResourceHookArgs) -> None:
    """Refuse to update what Kubernetes is deleting: Pulumi would wait for its pods until the time-out."""
    live = await hook_value(args.old_outputs, "metadata")
    if "deletionTimestamp" in live:
        kind = await hook_value(args.old_outputs, "kind")
        raise RefusedError(deleted(str(kind), live["namespace"], live["name"]))
