"""The provider that the engine calls to create a ConsulCluster."""

import json
from typing import Any

import pulumi
from pulumi.provider import ConstructResult, Provider

from consul_cluster.all_settings import Settings
from consul_cluster.component import ConsulCluster
from consul_cluster.settings import SettingsError
from plugin.schema import TYPE, VERSION, package_schema


class ConsulProvider(Provider):
    """Creates ConsulClusters for programs of other projects and in other languages.

    docs/adr/0014-plugin-provider.md explains why it does not use Pulumi's `component_provider_host`.
    """

    def __init__(self) -> None:
        super().__init__(VERSION, json.dumps(package_schema()))

    def construct(
        self, name: str, resource_type: str, inputs: pulumi.Inputs, options: pulumi.ResourceOptions | None = None
    ) -> ConstructResult:
        """Create a cluster from the arguments, and return its URN and outputs.

        Raises InputPropertiesError for another type, an invalid name or invalid settings, before any resource is
        registered; and after a resource has failed, so that the program ends without deletions.
        """
        if resource_type != TYPE:
            raise _error(f"{resource_type} is not a resource type of this package; allowed: {TYPE}")
        try:
            cluster = ConsulCluster(name, settings_from(inputs), options)
            cluster.wait()
        except pulumi.RunError as error:
            raise _error(str(error)) from None
        return ConstructResult(cluster.urn, cluster.outputs())


def settings_from(inputs: pulumi.Inputs) -> Settings:
    """Return the settings for the arguments. Raises SettingsError, which names them in camelCase."""
    # As outputs, whose whole numbers become integers.
    outputs: Any = {key: pulumi.Output.from_input(value) for key, value in inputs.items()}
    try:
        return Settings(**outputs).in_camel_case()
    except SettingsError as error:
        raise SettingsError(error.problems) from None


def _error(message: str) -> pulumi.InputPropertiesError:
    """Return an error whose message the engine shows unchanged. The SDK requires the second argument, a list."""
    return pulumi.InputPropertiesError(message, [])
