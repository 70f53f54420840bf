"""Read the configuration of the Kubernetes provider that a resource gets."""

from collections.abc import Mapping
from typing import Any

import pulumi

_PACKAGE = "kubernetes"
_KEYS = ("kubeconfig", "context", "cluster", "renderYamlToDirectory")

# A function of the engine: the outputs of a resource that this update has registered. A plugin knows only the URN.
_READ_RESOURCE = "pulumi:pulumi:getResource"


async def provider_config(opts: pulumi.ResourceOptions) -> dict[str, str] | None:
    """Return the keys that select the provider's cluster, if they are set. Return None if a preview lacks a value."""
    values: Mapping[str, Any]
    if provider := _explicit_provider(opts):
        found: Any = await pulumi.runtime.invoke_async(_READ_RESOURCE, {"urn": provider.urn})
        if "state" not in found:
            return None
        values = found["state"]
    else:
        values = {key: pulumi.runtime.get_config(f"{_PACKAGE}:{key}") for key in _KEYS}
    config = {key: values[key] for key in _KEYS if values.get(key)}
    return config if all(isinstance(value, str) for value in config.values()) else None


def _explicit_provider(opts: pulumi.ResourceOptions) -> pulumi.ProviderResource | None:
    """Return the provider that the children of a component inherit from its options, in the SDK's order."""
    listed = opts.providers.values() if isinstance(opts.providers, Mapping) else opts.providers or ()
    inherited = opts.parent and opts.parent.get_provider(f"{_PACKAGE}:core/v1:Pod")
    return next((each for each in (*listed, opts.provider, inherited) if each and each.package == _PACKAGE), None)
