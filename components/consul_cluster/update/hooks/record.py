"""The hooks of the keys, the record and the mark."""

import pulumi

from consul_cluster.basics.identity import DAEMON_SET
from consul_cluster.engine.output_values import UNKNOWN, hook_value, value_of
from consul_cluster.resources.trust.keys import fingerprint_name
from consul_cluster.update.finding import RefusedError, raise_all
from consul_cluster.update.hooks.context import Context
from consul_cluster.update.rules.changes import Running, refusals
from consul_cluster.update.rules.live_refusals import UNCONFIRMED, misleading_alias


async def refuse_new_key(context: Context, args: pulumi.ResourceHookArgs) -> None:
    """Refuse to replace a key of a healthy cluster. The record's hook would be too late to keep the old key."""
    plan = context.plan
    if plan.update.healthy:
        raise_all(refusals(plan.update.last.values, {fingerprint_name(plan.naming.name, args.name): UNKNOWN}))


async def compare_records(context: Context, args: pulumi.ResourceHookArgs) -> None:
    """Refuse what the rules cannot know: a key with another value, and volumes that their class does not let grow."""
    update = context.plan.update
    if not update.last.values:
        raise RefusedError(misleading_alias(context.plan.naming.name))
    if update.healthy:
        after = await hook_value(args.new_inputs, "input")
        fixed = not all([await value_of(allowed) for allowed in context.expansions])
        compared = {key: after[key] for key in (*update.last.fingerprints, "storageSize") if key in after}
        raise_all(refusals(update.last.values, compared, Running(fixed_volumes=fixed)))


async def require_health_check(context: Context, _args: pulumi.ResourceHookArgs) -> None:
    """Refuse to write the mark if the update has left out the health check or the servers."""
    if not all([await value_of(confirmed) for confirmed in context.confirmations]):
        raise RefusedError(UNCONFIRMED)


async def report_health(context: Context, _args: pulumi.ResourceHookArgs) -> None:
    """Say what the first health check has confirmed."""
    settings = context.plan.settings
    clients = "one on each node" if settings.client_kind == DAEMON_SET else settings.client_replicas
    pulumi.info(
        f"Verified: the cluster {context.plan.naming.name} has a leader, and all its agents are alive (voting servers: "
        f"{settings.server_replicas}, clients: {clients}). Each serves its certificate, and has the gossip key"
        f"{' and its ACL token' * settings.acl_enabled}"
    )
