"""Learn that a child of a component has failed: docs/adr/0053-every-way-to-run.md."""

import asyncio
from collections.abc import Iterator
from typing import Any

import pulumi
from pulumi.runtime.settings import _get_rpc_manager  # pyright: ignore[reportPrivateUsage]

from consul_cluster.engine.hooks import hooked, resource_hook, unique_hook_name

# The SDK sends the stack's outputs in some milliseconds, and does not say when it has.
_SENDING_SECONDS = 2


class Failure:
    """The failure of a resource, announced while the engine still accepts the stack's outputs."""

    def __init__(self, name: str) -> None:
        """Prepare the hooks; `name` is the component's name."""
        self.happened = asyncio.Event()
        self.begun = set[str]()
        """The names of the watched resources that this update has begun to change."""
        begin = resource_hook(f"{name}-begins", self._begin)
        error = pulumi.ErrorHook(unique_hook_name(f"{name}-failure"), self._announce)
        self._hooks = pulumi.ResourceHookBinding(before_create=[begin], before_update=[begin], on_error=[error])

    def watched(self, opts: pulumi.ResourceOptions) -> pulumi.ResourceOptions:
        """Return the options of a resource whose failure to become ready is announced."""
        return hooked(opts, self._hooks)

    async def _begin(self, args: pulumi.ResourceHookArgs) -> None:
        self.begun.add(args.name)

    async def _announce(self, _args: pulumi.ErrorHookArgs) -> bool:
        self.happened.set()
        await asyncio.sleep(_SENDING_SECONDS)
        # Do not try again.
        return False


def fail_with_children(component: pulumi.Resource, message: str) -> pulumi.Output[None]:
    """Return an output that ends the program with a RunError if a child fails. Its other resources finish first.

    With `--continue-on-error`, the program would end normally. The engine would then delete every resource that the
    program no longer declares, although the running pods may still need it.
    """

    async def check() -> None:
        if any(await asyncio.gather(*map(has_failed, custom_resources(component)))):
            await _other_requests()
            raise pulumi.RunError(message)

    checked: Any = check()
    return pulumi.Output.from_input(checked)


async def has_failed(resource: pulumi.Resource) -> bool:
    """Return whether the engine has failed to update a resource, or has skipped it because another one has failed.

    Then all its properties are unknown. One that `--target` leaves out has its last outputs, or else its inputs.
    """
    if pulumi.runtime.is_dry_run():
        return False
    properties: list[pulumi.Output[Any]] = [
        value for key, value in vars(resource).items() if isinstance(value, pulumi.Output) and key not in ("urn", "id")
    ]
    try:
        return not any([await each.is_known() for each in properties])
    except pulumi.RunError:
        raise
    except Exception:
        return True


async def _other_requests() -> None:
    """Wait for the program's requests to the engine. The SDK's function for this must not run twice at a time."""
    manager: Any = _get_rpc_manager()
    while pending := [each for each in manager.rpcs if not each.done()]:
        await asyncio.wait(pending)


def custom_resources(parent: pulumi.Resource) -> Iterator[pulumi.Resource]:
    """Yield the resources of providers that are declared below a parent so far."""
    for child in parent._childResources:  # pyright: ignore[reportPrivateUsage]
        if isinstance(child, pulumi.CustomResource):
            yield child
        yield from custom_resources(child)
