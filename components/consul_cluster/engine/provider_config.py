"""Read the configuration of the Kubernetes provider that a resource gets, and give kubectl the same."""

import asyncio
import os
import re
from collections.abc import Mapping, Sequence
from importlib.metadata import version
from typing import Any

import pulumi

from consul_cluster.basics.kubectl import Kubectl, KubectlError
from consul_cluster.engine.stack import is_connected

_PACKAGE = "kubernetes"
_KEYS = ("kubeconfig", "context", "cluster")

RENDER = "renderYamlToDirectory"

_UPSERT = "upsertExistingObjects"

# The first version that creates no object that exists: https://github.com/pulumi/pulumi-kubernetes/releases/tag/v4.29.0
_NEEDS_UPSERT = (4, 29)

# A function of the engine: the outputs of a resource that this update has registered. A plugin knows only the URN.
_READ_RESOURCE = "pulumi:pulumi:getResource"


async def provider_config(opts: pulumi.ResourceOptions) -> dict[str, str] | None:
    """Return the keys that select the provider's cluster, if they are set. Return None if a preview lacks a value."""
    config = await _values(opts, _KEYS)
    return config if config is not None and all(isinstance(value, str) for value in config.values()) else None


async def kubectl_of(opts: pulumi.ResourceOptions) -> Kubectl:
    """Return kubectl for the cluster of resources with these options. Raises KubectlError if it is not known."""
    if not is_connected():
        raise KubectlError("this preview has no cluster")
    config = await provider_config(opts)
    if config is None:
        raise KubectlError("this preview does not know the provider's cluster yet")
    # Without a context, kubectl would call localhost:8080. In a pod it calls the pod's cluster, as the provider does.
    if config or "KUBERNETES_SERVICE_HOST" not in os.environ:
        try:
            await asyncio.to_thread(Kubectl(config).run, "config", "view", "--minify")
        except KubectlError as error:
            raise KubectlError(str(error).replace(" in order to minify", " in the kubeconfig")) from None
    return Kubectl(config)


async def provider_renders(opts: pulumi.ResourceOptions) -> bool:
    """Return whether the provider writes YAML files instead of calling Kubernetes."""
    return bool(await _values(opts, (RENDER,)))


async def provider_without_upsert(opts: pulumi.ResourceOptions) -> str:
    """Return the provider's version if the provider fails to create an object that exists; else an empty string."""
    values = await _values(opts, ("version", _UPSERT))
    if values is None:
        return ""
    used = str(values.get("version") or version("pulumi-kubernetes"))
    upserts = str(values.get(_UPSERT, os.environ.get("PULUMI_K8S_UPSERT_EXISTING_OBJECTS"))).lower() == "true"
    return used if tuple(map(int, re.findall(r"\d+", used)[:2])) >= _NEEDS_UPSERT and not upserts else ""


async def provider_without_identifier(opts: pulumi.ResourceOptions) -> bool:
    """Return whether Pulumi would replace all objects if the provider's kubeconfig changed."""
    values = await _values(opts, ("kubeconfig", "clusterIdentifier")) or {}
    return "kubeconfig" in values and "clusterIdentifier" not in values


async def _values(opts: pulumi.ResourceOptions, keys: Sequence[str]) -> dict[str, Any] | None:
    """Return those of the provider's `keys` that are set; None if a preview does not know the provider."""
    values: Mapping[str, Any]
    if provider := explicit_provider(opts):
        found: Any = await pulumi.runtime.invoke_async(_READ_RESOURCE, {"urn": provider.urn})
        if "state" not in found:
            return None
        values = found["state"]
    else:
        values = {key: pulumi.runtime.get_config(f"{_PACKAGE}:{key}") for key in keys}
    return {key: values[key] for key in keys if values.get(key)}


def explicit_provider(opts: pulumi.ResourceOptions) -> pulumi.ProviderResource | None:
    """Return the provider that the children of a component inherit from its options, in the SDK's order."""
    listed = opts.providers.values() if isinstance(opts.providers, Mapping) else opts.providers or ()
    inherited = opts.parent and opts.parent.get_provider(f"{_PACKAGE}:core/v1:Pod")
    return next((each for each in (*listed, opts.provider, inherited) if each and each.package == _PACKAGE), None)
