"""The hooks around the servers, for what only the engine knows: whether this update changes them."""

import asyncio
import json
from collections.abc import Mapping
from dataclasses import replace
from typing import Any

import pulumi

from consul_cluster.basics.identity import REVISION_ANNOTATION
from consul_cluster.basics.kubectl import KubectlError, Object
from consul_cluster.engine.output_values import hook_value, value_of
from consul_cluster.engine.provider_config import kubectl_of
from consul_cluster.engine.stack import is_connected
from consul_cluster.resources.agents.stateful_sets import watch_seconds
from consul_cluster.resources.jobs.repeated_job import run_again
from consul_cluster.resources.jobs.script_job import JOB_MINUTES, run_of
from consul_cluster.resources.kubernetes.pod_state import paused_rollout
from consul_cluster.resources.kubernetes.wait_reasons import watching_job
from consul_cluster.state.stack_state import servers_in
from consul_cluster.update.finding import Finding, RefusedError, raise_all
from consul_cluster.update.hooks.context import Context
from consul_cluster.update.hooks.restarts import changed_fields
from consul_cluster.update.hooks.stuck_pods import delete_stuck_pods, may_be_stuck
from consul_cluster.update.hooks.stuck_servers import report_stuck_servers
from consul_cluster.update.live.addresses import correct_addresses
from consul_cluster.update.live.obstacles import obstacles, read_surroundings
from consul_cluster.update.rules.changes import Running, refusals
from consul_cluster.update.rules.live_refusals import FOREIGN_ROLLOUT, LEFT_OUT, blocked, deleted, released, unchecked

# For one call of kubectl, which may delete the pods of a hundred clients.
_REPAIR_SECONDS = 60


async def begin_check(context: Context, _args: pulumi.ResourceHookArgs) -> None:
    """Note that the check runs, report stuck servers to it, and first correct the agents' addresses."""
    context.checked = True
    if pulumi.runtime.is_dry_run():
        return
    if context.plan.has_stuck_servers:
        naming = context.plan.naming
        servers = naming.server_pods(context.plan.settings.server_replicas)
        context.reports = asyncio.create_task(report_stuck_servers(await kubectl_of(context.opts), naming, servers))
    if not context.plan.moves:
        return
    try:
        kubectl = replace(await kubectl_of(context.opts), seconds=_REPAIR_SECONDS)
        restarted = await asyncio.to_thread(correct_addresses, kubectl, context.plan.naming, context.plan.moves)
    except KubectlError as error:
        raise RefusedError(f"Cannot correct the agents' addresses: {error}. Then run pulumi up again") from None
    if restarted:
        pulumi.info(f"Restarted the agents that advertised an old address: {', '.join(restarted)}")


async def end_check(context: Context, _args: pulumi.ResourceHookArgs) -> None:
    """Stop the reports of stuck servers."""
    if context.reports:
        context.reports.cancel()


async def guard_config(context: Context, args: pulumi.ResourceHookArgs) -> None:
    """Require the pre-flight check for a new ConfigMap of running agents. It has another name, so it restarts them."""
    if context.plan.update.healthy and context.plan.update.running_servers:
        await _require_check(context, args)


async def _require_check(context: Context, args: pulumi.ResourceHookArgs) -> None:
    """Run the pre-flight check, unless Pulumi has run it in this update."""
    if context.checked:
        return
    if not await value_of(context.preflight.current):
        raise RefusedError(LEFT_OUT)
    pulumi.info("The servers differ from their declaration, so the update runs the pre-flight check again")
    if not pulumi.runtime.is_dry_run():
        naming, job = context.plan.naming, await value_of(run_of(context.preflight.job))
        metadata = {"namespace": naming.namespace, "labels": naming.workload_labels(naming.preflight)}
        try:
            with watching_job(metadata, JOB_MINUTES, context.opts):
                failure = await run_again(await kubectl_of(context.opts), naming.namespace, job or "")
        except KubectlError as error:
            raise RefusedError(unchecked(args.urn, str(error))) from None
        raise_all(filter(None, [failure]))
    context.checked = True


async def refuse_deleted(_context: Context, args: pulumi.ResourceHookArgs) -> None:
    """Refuse to update what Kubernetes is deleting: Pulumi would wait for its pods until the time-out."""
    live = await hook_value(args.old_outputs, "metadata")
    if "deletionTimestamp" in live:
        kind = await hook_value(args.old_outputs, "kind")
        raise RefusedError(deleted(str(kind), live["namespace"], live["name"]))


async def refuse_released(context: Context, _args: pulumi.ResourceHookArgs) -> None:
    """Refuse to start servers whose volumes have lost their claims."""
    # In the preview of a new volume, the status is None.
    live = [(await value_of(volume.status), await value_of(volume.metadata.name)) for volume in context.volumes]
    raise_all(released([name for status, name in live if status and name and status.phase == "Released"]))


async def guard_restart(context: Context, args: pulumi.ResourceHookArgs) -> None:
    """Compare the old servers with the new ones. Only the engine has both after the refresh and the transforms."""
    old, new, live = [await _object(each) for each in (args.old_inputs, args.new_inputs, args.old_outputs)]
    fields = any(changed_fields(old["spec"]["template"], new["spec"]["template"], "spec.template"))
    if interrupted := context.plan.interrupted.get(args.urn):
        old = live = interrupted
        fields = fields or (_revision(live) != _revision(new) and servers_in(live) == servers_in(new))
    running, wanted = ({"serverReplicas": servers_in(each)} for each in (old, new))
    raise_all(refusals(running, wanted, Running(restarts=fields)))
    edited = was_edited(live)
    if edited and not fields and not context.checked and _is_rolling(live):
        raise RefusedError(FOREIGN_ROLLOUT)
    # With an unknown setting, the new pod is unknown too.
    if (fields or edited) and context.plan.update.healthy and not context.plan.settings.origin.unknown:
        await _refuse_obstacles(context, {**new, "metadata": live["metadata"]}, live)
    if fields or edited or wanted["serverReplicas"] < running["serverReplicas"]:
        await _require_check(context, args)


async def _refuse_obstacles(context: Context, new: Object, live: Object) -> None:
    # The update itself removes a strategy that kubectl has set.
    paused = "" if was_edited(live, "f:updateStrategy") else paused_rollout(live)
    found = [Finding(paused)] if paused else []
    try:
        around = await asyncio.to_thread(read_surroundings, await kubectl_of(context.opts), new, live)
        found, unanswered = [*found, *obstacles(new, around)], around.unchecked
    except KubectlError as error:
        unanswered = f"Not checked: whether the servers' new pods can start. The reason: {error}"
    if unanswered and is_connected():
        pulumi.info(unanswered)
    settings = context.plan.settings
    if pulumi.runtime.is_dry_run():
        # The update creates the stack's own objects first, and the plan has warned of the user's. Resources on
        # which the component depends may remove any obstacle.
        depends = context.plan.depends
        found = [each._replace(certain=each.certain and not depends) for each in found if not each.missing]
    refused = [each.text for each in found if each.certain and not settings.allow_degraded]
    for finding in found:
        if finding.text not in refused:
            pulumi.warn(finding.text)
    raise_all(blocked(refused))


async def unblock(context: Context, args: pulumi.ResourceHookArgs) -> None:
    """Delete the pods that would keep the rolling update from starting."""
    # Never true for a DaemonSet, which replaces such pods by itself.
    interrupted = context.plan.interrupted.get(args.urn)
    old, new, live = [await _object(each) for each in (args.old_inputs, args.new_inputs, args.old_outputs)]
    if may_be_stuck((interrupted or live)["status"]):
        metadata = (interrupted or live)["metadata"]
        changes = old["spec"]["template"] != new["spec"]["template"]
        generation = metadata["generation"] + (_revision(interrupted) != _revision(new) if interrupted else changes)
        watch = watch_seconds(context.plan.settings) if args.name == context.plan.naming.name else 0
        # The update starts when the hook has returned.
        context.tasks.append(asyncio.create_task(delete_stuck_pods(metadata, generation, context.opts, watch)))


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
