"""The hooks that may refuse or repair, as one table.

Only the engine knows whether it creates, updates or replaces a resource, because that depends on the refresh, on
transforms and on `--target`.
"""

from collections import defaultdict
from collections.abc import Awaitable, Callable
from functools import partial, update_wrapper
from typing import Any, Literal, NamedTuple

import pulumi

from consul_cluster.engine.hooks import hooked, resource_hook
from consul_cluster.update.hooks import namespace, record, servers
from consul_cluster.update.hooks.context import Context

Target = Literal["key", "record", "namespace", "secret", "preflight", "config", "servers", "clients", "mark"]


class Hook(NamedTuple):
    """A function that the engine calls at an `event` of a resource. With `previews`, it also does so in a preview."""

    target: Target
    event: Literal["before_create", "before_update", "after_create"]
    function: Callable[[Context, pulumi.ResourceHookArgs], Awaitable[None]]
    previews: bool = True


HOOKS = (
    Hook("key", "before_create", record.refuse_new_key),
    Hook("record", "before_update", record.compare_records),
    Hook("namespace", "before_create", namespace.refuse_new_namespace),
    Hook("secret", "before_create", namespace.refuse_replaced_provider),
    Hook("preflight", "before_create", servers.begin_check),
    Hook("preflight", "after_create", servers.end_check, previews=False),
    Hook("config", "before_create", servers.guard_config),
    Hook("servers", "before_create", servers.refuse_released),
    Hook("servers", "before_update", servers.refuse_deleted),
    Hook("servers", "before_update", servers.refuse_released),
    Hook("servers", "before_update", servers.guard_restart),
    Hook("servers", "before_update", servers.unblock, previews=False),
    Hook("clients", "before_update", servers.refuse_deleted),
    Hook("clients", "before_update", servers.unblock, previews=False),
    Hook("mark", "before_create", record.require_health_check, previews=False),
    Hook("mark", "before_update", record.require_health_check, previews=False),
    Hook("mark", "after_create", record.report_health, previews=False),
)
"""In the order of an update. The hooks of one event run in this order."""


def with_hooks(context: Context, target: Target, opts: pulumi.ResourceOptions) -> pulumi.ResourceOptions:
    """Return the options with the hooks of a target."""
    by_event = defaultdict[str, Any](list)
    for hook in HOOKS:
        if hook.target == target:
            # Pulumi's errors have this name.
            name = f"{context.plan.naming.name}-{target}-{hook.event}-{hook.function.__name__}".replace("_", "-")
            function = update_wrapper(partial(hook.function, context), hook.function)
            by_event[hook.event].append(resource_hook(name, function, previews=hook.previews))
    return hooked(opts, pulumi.ResourceHookBinding(**by_event))
