"""The hooks of the namespace, or of the first objects in a namespace of others."""

from contextlib import suppress

import pulumi

from consul_cluster.engine.existence import NoAnswerError, exists
from consul_cluster.state.stack_state import NAMESPACE_TYPE, SECRET_TYPE
from consul_cluster.update.finding import RefusedError
from consul_cluster.update.hooks.context import Context
from consul_cluster.update.rules.live_refusals import REPLACED_PROVIDER, missing_namespace


async def refuse_new_namespace(context: Context, _args: pulumi.ResourceHookArgs) -> None:
    """Refuse to create the namespace of a healthy cluster again. If it exists, Pulumi is replacing the provider."""
    update, namespace = context.plan.update, context.plan.naming.namespace
    if not (update.healthy and update.has_namespace):
        return
    try:
        found = await exists(NAMESPACE_TYPE, namespace, context.opts)
    except NoAnswerError:
        raise RefusedError(f"{missing_namespace(namespace)}\nIf the namespace exists: {REPLACED_PROVIDER}") from None
    raise RefusedError(REPLACED_PROVIDER if found else missing_namespace(namespace))


async def refuse_replaced_provider(context: Context, args: pulumi.ResourceHookArgs) -> None:
    """Refuse to create a Secret that both the state and Kubernetes have, in a namespace of others."""
    plan = context.plan
    if plan.update.healthy and not plan.settings.create_namespace and args.name in plan.update.secrets:
        with suppress(NoAnswerError):
            if await exists(SECRET_TYPE, f"{plan.naming.namespace}/{args.name}", context.opts):
                raise RefusedError(REPLACED_PROVIDER)
