"""Say in one line which pods a preview would restart, and why. Only the engine knows this, after all transforms."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Any, cast

import pulumi

from consul_cluster.basics.identity import REAPPLIED_ANNOTATION, RESTARTS
from consul_cluster.basics.naming import Naming
from consul_cluster.engine.hooks import hooked, resource_hook
from consul_cluster.engine.output_values import hook_value
from consul_cluster.settings import CoreSettings
from consul_cluster.update.interrupted import WORKLOAD_TYPES
from consul_cluster.update.plan import Plan

_NAMED_FIELDS = 3


class Restarts:
    """Follows the settings and the workloads of a cluster through a preview."""

    def __init__(self, plan: Plan) -> None:
        self._plan = plan
        self._workloads: list[pulumi.Resource] = []
        self._fields: dict[str, Sequence[str]] = {}
        self._changed: list[str] = []
        self._of_workload = resource_hook(f"{plan.naming.name}-restarts", self._compare_templates, previews=True)

    def options(self) -> pulumi.ResourceOptions:
        """Return the options of the component."""
        hook = resource_hook(f"{self._plan.naming.name}-settings", self._compare_settings, previews=True)
        hooks = pulumi.ResourceHookBinding(before_update=[hook])
        return pulumi.ResourceOptions(transformations=[self._follow], hooks=hooks)

    def announce(self) -> pulumi.Output[None]:
        """Return an output that prints the line when the engine has compared all workloads."""

        def say(_urns: object) -> None:
            if self._fields and pulumi.runtime.is_dry_run():
                line = restart_line(self._plan.naming.name, self._fields, self._changed, self._plan.settings)
                pulumi.info(self._plan.settings.origin.spelled(line))

        return pulumi.Output.all(*(workload.urn for workload in self._workloads)).apply(say)

    def _follow(self, args: pulumi.ResourceTransformationArgs) -> pulumi.ResourceTransformationResult | None:
        if args.type_ not in WORKLOAD_TYPES:
            return None
        self._workloads.append(args.resource)
        props: dict[str, Any] = {**args.props}
        if value := self._plan.reapplied.get(args.name):
            annotations = {**props["metadata"]["annotations"], REAPPLIED_ANNOTATION: value}
            props["metadata"] = {**props["metadata"], "annotations": annotations}
        hooks = pulumi.ResourceHookBinding(after_update=[self._of_workload])
        return pulumi.ResourceTransformationResult(props, hooked(args.opts, hooks))

    async def _compare_templates(self, args: pulumi.ResourceHookArgs) -> None:
        if (await hook_value(args.new_inputs, "spec")).get("replicas") == 0:
            return
        sides = (args.old_inputs, args.new_inputs, args.old_outputs, args.new_outputs)
        old, new, live, admitted = [(await hook_value(values, "spec")).get("template") for values in sides]
        # The platform may rewrite the fields that differ.
        fields = [*changed_fields(old, new, "spec.template")] if admitted != live else []
        interrupted = self._plan.interrupted.get(args.urn)
        if fields or (interrupted and admitted != interrupted["spec"]["template"]):
            self._fields[args.name] = fields

    async def _compare_settings(self, args: pulumi.ResourceHookArgs) -> None:
        both = {"old": args.old_inputs, "new": args.new_inputs}
        old, new = [self._plan.settings.default_values() | await hook_value(both, side) for side in both]
        self._changed = [key for key, value in new.items() if old.get(key) != value]


def restart_line(
    name: str, fields: Mapping[str, Sequence[str]], changed: Collection[str], settings: CoreSettings
) -> str:
    """Return the line for the `fields` that change in each workload, and the keys of the `changed` settings. Pure."""
    agents = {name: "the servers", Naming(name, settings.namespace).clients: "the clients"}
    pods = [*(agents[agent] for agent in agents if agent in fields), *sorted(fields.keys() - agents.keys())]
    rolling = [entry.key for entry in settings.entries() if entry.setting.change.restarts_agents]
    causes = [key for key in changed if not fields.keys() & agents or key in rolling]
    paths = sorted({path for found in fields.values() for path in found})
    if causes:
        reason = f"a change of {_listed(causes)}"
    elif paths:
        reason = f"a change of {_listed(paths[:_NAMED_FIELDS])}{' and more' * (len(paths) > _NAMED_FIELDS)}"
    else:
        reason = "an interrupted update has changed them"
    return f"{RESTARTS} {_listed(pods)} of the cluster {name}. The reason: {reason}"


def _listed(words: Sequence[str]) -> str:
    return " and ".join(filter(None, (", ".join(words[:-1]), words[-1])))


def changed_fields(before: Any, after: Any, path: str) -> Iterator[str]:
    """Yield the paths at which two JSON values differ. Pure."""
    if isinstance(before, dict) and isinstance(after, dict):
        old, new = cast("dict[str, Any]", before), cast("dict[str, Any]", after)
        for key in sorted({*old, *new}):
            yield from changed_fields(old.get(key), new.get(key), f"{path}.{key}")
    elif isinstance(before, list) and isinstance(after, list) and len(cast("Any", before)) == len(cast("Any", after)):
        for index, pair in enumerate(zip(cast("list[Any]", before), cast("list[Any]", after), strict=True)):
            yield from changed_fields(*pair, f"{path}[{index}]")
    elif before != after:
        yield path
