"""Turn the placeholders for unknown settings into values that a preview shows as unknown."""

from typing import Any, cast

import pulumi

from consul_cluster.engine.failures import custom_resources
from consul_cluster.engine.output_values import UNKNOWN, UNKNOWN_TEXT, with_strings
from consul_cluster.settings.placeholders import PLACEHOLDER


def masking(args: pulumi.ResourceTransformationArgs) -> pulumi.ResourceTransformationResult:
    """Transform the inputs of a resource. A transform of the engine would not see the parts of an unknown input."""
    return pulumi.ResourceTransformationResult(masked(args.props), args.opts)


def masked(value: Any) -> Any:
    """Return a value in which each string with a placeholder is unknown to the engine."""
    return with_strings(value, lambda text: UNKNOWN_TEXT if PLACEHOLDER.search(text) else text)


def masked_output(value: Any) -> Any:
    """Return an output of the component, which no `apply` gets if it has a placeholder. A plain value stays plain."""
    if isinstance(value, pulumi.Output):
        return cast("pulumi.Output[Any]", value).apply(lambda known: known if masked(known) == known else UNKNOWN)
    return masked(value)


def names_a_placeholder(component: pulumi.Resource) -> bool:
    """Return whether the name of a child has a placeholder."""
    return any(PLACEHOLDER.search(child.pulumi_resource_name) for child in custom_resources(component))
