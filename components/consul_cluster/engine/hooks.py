"""Resource hooks with names that no other cluster of the program has."""

from collections import Counter

import pulumi

_uses = Counter[str]()


def unique_hook_name(name: str) -> str:
    """Return the name, with a number if it is taken. The names of hooks are global, unlike those of resources."""
    _uses[name] += 1
    return name if _uses[name] == 1 else f"{name} {_uses[name]}"


def resource_hook(name: str, function: pulumi.ResourceHookFunction, *, previews: bool = False) -> pulumi.ResourceHook:
    """Return a hook. With `previews`, it also runs in a preview."""
    return pulumi.ResourceHook(unique_hook_name(name), function, pulumi.ResourceHookOptions(on_dry_run=previews))


def hooked(opts: pulumi.ResourceOptions, hooks: pulumi.ResourceHookBinding) -> pulumi.ResourceOptions:
    """Return the options with these hooks, after those that they have."""
    return pulumi.ResourceOptions.merge(opts, pulumi.ResourceOptions(hooks=hooks))
