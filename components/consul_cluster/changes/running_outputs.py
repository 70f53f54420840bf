"""Let the outputs describe what runs, also after a failed or targeted update: docs/adr/0053-every-way-to-run.md."""

import asyncio
from collections.abc import Callable, Mapping
from typing import Any, cast

import pulumi

from consul_cluster.changes.stack_state import OUTPUTS_TYPE
from consul_cluster.engine.failures import Failure
from consul_cluster.engine.output_values import unknown_output, value_of


class RunningOutputs:
    """Chooses between the declared value of each output and its last one."""

    def __init__(self, component: pulumi.Resource, last: Mapping[str, Any], failure: Failure) -> None:
        """Store the `last` outputs by name. `failure` is that of a resource that may have removed agents or tokens."""
        self._component, self._last, self._failure = component, last, failure

    def value(self, name: str, declared: Any, runs: pulumi.Input[bool], *, secret: bool) -> pulumi.Output[Any]:
        """Return the declared value when it `runs`. Otherwise return the last value, if there is one.

        `secret` is whether a last value that differs from the declared one is a secret.
        """
        chosen: Any = self._choose(name, pulumi.Output.from_input(declared), runs, secret=secret)
        return pulumi.Output.from_input(chosen).apply(lambda value: value())

    async def _choose(
        self, name: str, declared: pulumi.Output[Any], runs: pulumi.Input[bool], *, secret: bool
    ) -> Callable[[], pulumi.Input[Any]]:
        """Return a function that returns the value: an output would lose its dependencies and its secrecy here."""
        wanted = asyncio.ensure_future(value_of(declared))
        evidence = asyncio.ensure_future(value_of(pulumi.Output.all(runs, declared)))
        failed = asyncio.ensure_future(self._failure.happened.wait())
        await asyncio.wait([evidence, failed], return_when=asyncio.FIRST_COMPLETED)
        failed.cancel()
        known = evidence.result() if evidence.done() else None
        # A preview knows little of the resources that the update changes.
        if known[0] if known else pulumi.runtime.is_dry_run():
            return lambda: declared
        if name not in self._last:
            return lambda: unknown_output(self._component)
        last, new = self._last[name], wanted.result() if wanted.done() else None
        if last == new:
            return lambda: declared
        kept = without_removed(last, new) if self._failure.happened.is_set() else last
        return lambda: pulumi.Output.secret(kept) if secret else kept


def without_removed(last: Any, declared: Any) -> Any:
    """Return an output's last value, without the entries of a list or a map that are no longer declared. Pure."""
    if declared is None or isinstance(last, str):
        return last
    if isinstance(last, Mapping):
        return {key: value for key, value in cast("Mapping[str, str]", last).items() if key in declared}
    return [each for each in last if each in declared]


def keep_outputs(name: str, outputs: Mapping[str, pulumi.Input[object]], opts: pulumi.ResourceOptions) -> None:
    """Keep a copy of the outputs in the state. Pulumi drops those of a component whose update does not finish."""
    pulumi.ComponentResource(OUTPUTS_TYPE, name, opts=opts).register_outputs(outputs)
