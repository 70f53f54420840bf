"""The order in which an update changes resources."""

from collections.abc import Sequence
from typing import Any, TypeVar

import pulumi

from consul_cluster.engine.failures import custom_resources, has_failed

_beside = 0

T = TypeVar("T")


def child_of(component: pulumi.Resource, *dependencies: pulumi.Resource) -> pulumi.ResourceOptions:
    """Return the options of a child. It does not inherit `protect`, because updates replace Jobs and ConfigMaps."""
    return pulumi.ResourceOptions(parent=component, depends_on=[*dependencies], protect=False)


def is_protected(opts: pulumi.ResourceOptions) -> bool:
    """Return whether a resource with these options has `protect`, perhaps from its parent."""
    return bool(getattr(opts.parent, "_protect", False) if opts.protect is None else opts.protect)


class Steps:
    """The steps of an update of one component: each resource depends on the steps before it."""

    def __init__(self, component: pulumi.Resource) -> None:
        self._component = component
        self._done: list[pulumi.Resource] = []

    def done(self, *resources: pulumi.Resource) -> None:
        """Make all later resources depend on these."""
        self._done += resources

    def next(self, *others: pulumi.Resource) -> pulumi.ResourceOptions:
        """Return the options of a child of the component that depends on the steps so far, and on `others`."""
        return child_of(self._component, *self._done, *others)

    def last(self) -> pulumi.ResourceOptions:
        """Return the options of a child that depends on all children so far, so that a destroy deletes it first."""
        return child_of(self._component, *custom_resources(self._component))

    def beside(self, *others: pulumi.Resource) -> pulumi.ResourceOptions:
        """Return the options of a child that may wait for `others`, and therefore starts at the same time.

        It depends on them if Pulumi takes too few steps at a time (`--parallel`): it could wait for steps that cannot
        start. One step must be left for them, whatever number of clusters the program has.
        """
        global _beside
        settings: Any = pulumi.runtime.settings.SETTINGS
        if _beside + 1 >= (settings.parallel or 1):
            return self.next(*others)
        _beside += 1
        return self.next()


def known_after(resources: Sequence[pulumi.CustomResource], value: pulumi.Output[T]) -> pulumi.Output[T]:
    """Return an output with the same value that resolves after the resources are created or updated.

    A resource that uses the output waits for them, but the stack's state has no dependency. This is for an order that
    differs between updates: if a dependency changed its direction, updates with targets would fail. Only a resource
    that has failed becomes a dependency, so that `--continue-on-error` skips what comes after it.
    """

    async def wait() -> list[pulumi.CustomResource]:
        for resource in resources:
            await resource.id.future()
        return [resource for resource in resources if await has_failed(resource)]

    def after(failed: Sequence[pulumi.CustomResource]) -> pulumi.Output[T]:
        return pulumi.Output.all(*(resource.urn for resource in failed)).apply(lambda _: value)

    return pulumi.Output.from_input(wait()).apply(after)
