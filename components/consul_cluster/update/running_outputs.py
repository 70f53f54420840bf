"""Let the outputs describe what runs, also after a failed or targeted update: docs/adr/0053-every-way-to-run.md."""

import asyncio
from collections.abc import Callable, Mapping
from typing import Any, NamedTuple, cast

import pulumi

from consul_cluster.engine.failures import Failure
from consul_cluster.engine.output_values import value_of
from consul_cluster.state.stack_state import OUTPUTS_TYPE

DECLARED = object()
"""Stands for the declared value of an output."""


class Candidate(NamedTuple):
    """The declared value of an output, and whether it runs.

    `remover` is the name of the resource that removes what the output no longer lists. `absent` is the value while
    nothing has run. `secret` is whether the last value is a secret.
    """

    name: str
    declared: pulumi.Output[Any]
    runs: pulumi.Input[bool]
    remover: str
    absent: Any
    secret: bool


class RunningOutputs:
    """Chooses between the declared value of each output and its last one."""

    def __init__(self, component: pulumi.Resource, last: Mapping[str, Any], failure: Failure) -> None:
        """Store the `last` outputs by name. `failure` is that of a resource that may have removed agents or tokens."""
        self._component, self._last, self._failure = component, last, failure

    def value(self, output: Candidate) -> pulumi.Output[Any]:
        """Return the declared value when it runs; otherwise the last value."""
        chosen: Any = self._choose(output)
        return pulumi.Output.from_input(chosen).apply(lambda value: value())

    async def _choose(self, output: Candidate) -> Callable[[], pulumi.Input[Any]]:
        """Return a function that returns the value: an output would lose its dependencies and its secrecy here."""
        declared = asyncio.ensure_future(value_of(output.declared))
        evidence = asyncio.ensure_future(value_of(pulumi.Output.all(output.runs, output.declared)))
        failed = asyncio.ensure_future(self._failure.happened.wait())
        await asyncio.wait([evidence, failed], return_when=asyncio.FIRST_COMPLETED)
        failed.cancel()
        known = evidence.result() if evidence.done() else None
        # A preview knows little of the resources that the update changes.
        if known[0] if known else pulumi.runtime.is_dry_run():
            return lambda: output.declared
        return lambda: self._instead(output, declared.result() if declared.done() else None)

    def _instead(self, output: Candidate, declared: Any) -> pulumi.Input[Any]:
        """Return the value of an output whose declared value does not run; that is None if it is unknown."""
        last = self._last.get(output.name, output.absent)
        if last is DECLARED:
            last = declared
        if self._failure.happened.is_set() and output.remover in self._failure.begun:
            last = without_removed(last, declared)
        value = pulumi.Output.secret(last) if output.secret else last
        if declared is not None and last == declared:
            value = output.declared
        # Without a last value, a resource that uses the output must be skipped with the cluster's resources.
        return value if output.name in self._last else self._component.urn.apply(lambda _: value)


def without_removed(last: Any, declared: Any) -> Any:
    """Return an output's last value, without the entries of a list or a map that are no longer declared. Pure."""
    if declared is None or last is None or isinstance(last, str):
        return last
    if isinstance(last, Mapping):
        return {key: value for key, value in cast("Mapping[str, str]", last).items() if key in declared}
    return [each for each in last if each in declared]


def keep_outputs(name: str, outputs: Mapping[str, pulumi.Input[object]], opts: pulumi.ResourceOptions) -> None:
    """Keep a copy of the outputs in the state. Pulumi drops those of a component whose update does not finish."""
    pulumi.ComponentResource(OUTPUTS_TYPE, name, opts=opts).register_outputs(outputs)
