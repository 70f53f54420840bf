"""The ConsulCluster component."""

from collections.abc import Generator
from contextlib import contextmanager
from functools import partial

import pulumi
from pydantic.alias_generators import to_camel

from consul_cluster import phases
from consul_cluster.addons.all_add_ons import AddOns
from consul_cluster.all_settings import Settings
from consul_cluster.basics.identity import COMPONENT_TYPE
from consul_cluster.engine.failures import Failure, fail_with_children
from consul_cluster.engine.order import Steps
from consul_cluster.engine.output_values import result_of, value_of
from consul_cluster.engine.secret_settings import component_inputs, hide, hiding
from consul_cluster.engine.source_positions import without_source_positions
from consul_cluster.engine.unknown_values import masked_output, masking, names_a_placeholder
from consul_cluster.outputs import OUTPUT_ATTRIBUTES, Outputs, Parts, output_values, running_values
from consul_cluster.resources.jobs.evidence import require_agents
from consul_cluster.settings import SettingsError
from consul_cluster.settings.placeholders import needed
from consul_cluster.update.decide import decide
from consul_cluster.update.hooks.context import Context
from consul_cluster.update.hooks.restarts import Restarts
from consul_cluster.update.observe import observe
from consul_cluster.update.ownership import claim_namespace, refuse_takeover
from consul_cluster.update.plan import Facts, Plan
from consul_cluster.update.running_outputs import RunningOutputs, keep_outputs
from consul_cluster.update.unknown_settings import with_last_values


class ConsulCluster(pulumi.ComponentResource, Outputs):
    """A Consul cluster in a namespace of its own: servers, clients, their keys, certificates, volumes and Services.

    Its attributes are its outputs: what other programs need to use the cluster.
    """

    def __init__(self, name: str, settings: Settings, opts: pulumi.ResourceOptions | None = None) -> None:
        """Declare the cluster; `name` is also the name of the servers' StatefulSet and Service.

        Raises RunError if the cluster cannot have the name, a setting or a change.
        """
        add_ons = AddOns()
        with _spelled_like(settings):
            facts = observe(name, settings, opts or pulumi.ResourceOptions(), add_ons.contribute)
            settings = with_last_values(settings, facts.update.last).model_copy(update=facts.local_images)
            plan = decide(settings, facts)
            claim_namespace(plan.naming, facts.opts, creates=settings.create_namespace)

        with _spelled_like(settings), without_source_positions():
            restarts = Restarts(plan)
            options = pulumi.ResourceOptions.merge(_options(plan, facts.opts), restarts.options())
            super().__init__(COMPONENT_TYPE, name, component_inputs(settings), options)
            self._say(plan, facts)
            refuse_takeover(plan.naming, plan.settings, plan.update, self, facts.opts)
            failure = Failure(name)
            parts = _declare(plan, add_ons, failure, Steps(self))
            if settings.origin.unknown and plan.update.last.values and names_a_placeholder(self):
                raise SettingsError([*map(needed, settings.origin.unknown)])
        self._checks = [restarts.announce()]
        self._publish(plan, parts, failure)

    def _say(self, plan: Plan, facts: Facts) -> None:
        spelled = plan.settings.origin.spelled
        for warning in (*map(spelled, plan.warnings), *facts.project_warnings):
            pulumi.warn(warning, self)
        for note in (*map(spelled, plan.notes), *facts.project_notes):
            pulumi.info(note, self)

    def _publish(self, plan: Plan, parts: Parts, failure: Failure) -> None:
        """Register the outputs, and the checks that keep Pulumi from its deletions after a failure."""
        name = plan.naming.name
        failed = f"The update of the cluster {name} has failed, so Pulumi deletes nothing"
        self._checks.append(fail_with_children(self, failed))
        if not plan.update.adopts:
            self._checks.append(require_agents(parts.evidence, name))
        values = hide(plan.settings, plan.added.secrets, output_values(parts))
        if plan.settings.origin.unknown:
            values = {key: masked_output(value) for key, value in values.items()}
        self._running = running_values(parts, values, RunningOutputs(self, plan.last_outputs, failure))
        # An attribute whose type is no Output keeps the declared value.
        Outputs.__init__(self, **values | {key: self._running[key] for key in OUTPUT_ATTRIBUTES})
        keep_outputs(name, self.outputs(), pulumi.ResourceOptions(parent=self))
        self.register_outputs(self.outputs())

    def wait(self) -> None:
        """Wait for all resources of the cluster. Raises RunError if Pulumi must not go on to its deletions.

        A Python program need not call this: Pulumi's SDK waits for it, but not for a plugin.
        """
        result_of(value_of(pulumi.Output.all(*self._checks)))

    def outputs(self) -> dict[str, pulumi.Input[object]]:
        """Return the outputs by their names in the stack, in camelCase. They describe what runs."""
        return {to_camel(key): value for key, value in self._running.items()}


@contextmanager
def _spelled_like(settings: Settings) -> Generator[None]:
    """Let a refusal in the block name the settings as the user writes them."""
    try:
        yield
    except pulumi.RunError as error:
        error.args = (settings.origin.spelled(str(error)),)
        raise


def _options(plan: Plan, opts: pulumi.ResourceOptions) -> pulumi.ResourceOptions:
    """Return the user's options, with what outputs and secrets among the settings add."""
    origin = plan.settings.origin
    added = pulumi.ResourceOptions(depends_on=[*origin.resources], transformations=[masking] if origin.unknown else [])
    return pulumi.ResourceOptions.merge(hiding(plan.settings, plan.added.secrets, opts), added)


def _declare(plan: Plan, add_ons: AddOns, failure: Failure, steps: Steps) -> Parts:
    """Declare the resources, phase by phase. Return what the outputs need."""
    context = Context(plan, steps.next())
    base = phases.lay_foundation(context, phases.record(context, steps), steps)
    checked = phases.check_servers(base, add_ons.create_checks(base, steps.next()), failure, steps)
    prepared = phases.prepare(base, checked, partial(add_ons.prepare, base, failure), steps)
    agents = phases.run_agents(base, checked, prepared, steps)
    healthy = phases.check_health(base, agents, steps)
    parts = phases.open_up(plan, base, agents, healthy, steps)
    add_ons.create(phases.healthy_core(base, agents, healthy, steps))
    phases.protect(plan, base, healthy, steps)
    return parts
