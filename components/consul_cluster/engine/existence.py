"""Ask the Kubernetes provider whether an object exists. This needs no kubectl, and adds nothing to the state."""

import asyncio
from importlib.metadata import version
from typing import Any

import pulumi
from pulumi.runtime.proto import resource_pb2

from consul_cluster.engine.output_values import value_of
from consul_cluster.engine.provider_config import explicit_provider
from consul_cluster.engine.stack import is_connected

_TOO_OLD = "Pulumi and its Python package must have version 3.269 or later"
_UNKNOWN_CLUSTER = "this preview does not know the provider's cluster yet"


class NoAnswerError(Exception):
    """The provider was not asked, or has no cluster. The message says why."""


class NewProviderError(NoAnswerError):
    """The update would create or replace the provider."""


async def exists(type_: str, id_: str, opts: pulumi.ResourceOptions) -> bool:
    """Return whether the cluster of resources with these options has an object; `id_` is NAMESPACE/NAME, or NAME.

    Raises NoAnswerError if nobody can tell, and RunError if Kubernetes refuses the question.
    """
    if not is_connected():
        raise NoAnswerError("this preview has no cluster")
    # The SDK's own function for this request would end the program with a traceback after any error.
    request: Any = getattr(resource_pb2, "ExistsResourceRequest", None)
    if request is None:
        raise NoAnswerError(_TOO_OLD)
    reference = ""
    if provider := explicit_provider(opts):
        if not (provider_id := await value_of(provider.id)):
            raise NewProviderError(_UNKNOWN_CLUSTER)
        reference = f"{await value_of(provider.urn)}::{provider_id}"
    monitor: Any = pulumi.runtime.settings.get_monitor()
    question = request(type=type_, id=id_, provider=reference, version=version("pulumi-kubernetes"))
    try:
        answer = await asyncio.to_thread(monitor.ExistsResource, question)
    except Exception as error:
        said = str(getattr(error, "details", error.__str__)())
        if "UNIMPLEMENTED" in str(error):
            raise NoAnswerError(_TOO_OLD) from None
        if "unreachable cluster" in said:
            raise NoAnswerError("the Kubernetes cluster is unreachable") from None
        raise pulumi.RunError(f"Kubernetes does not say whether {id_} exists: {said}") from None
    if answer.unknown:
        raise NoAnswerError(_UNKNOWN_CLUSTER)
    return bool(answer.exists)
