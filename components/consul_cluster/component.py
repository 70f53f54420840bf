"""The ConsulCluster component."""

from functools import partial

import pulumi
from pydantic.alias_generators import to_camel

from consul_cluster import phases
from consul_cluster.addons.all_add_ons import AddOns
from consul_cluster.all_settings import Settings
from consul_cluster.basics.identity import COMPONENT_TYPE
from consul_cluster.changes.running_outputs import RunningOutputs, keep_outputs
from consul_cluster.checks.facts import observe
from consul_cluster.checks.plan import Plan, decide
from consul_cluster.engine.failures import Failure, fail_with_children
from consul_cluster.engine.order import Steps
from consul_cluster.engine.output_values import result_of, value_of
from consul_cluster.engine.secret_settings import component_inputs, hide, hiding
from consul_cluster.engine.source_positions import without_source_positions
from consul_cluster.jobs.evidence import require_agents
from consul_cluster.kubernetes.namespace import refuse_takeover
from consul_cluster.outputs import OUTPUT_ATTRIBUTES, Outputs, Parts, output_values, running_values


class ConsulCluster(pulumi.ComponentResource, Outputs):
    """A Consul cluster in a namespace of its own: servers, clients, their keys, certificates, volumes and Services.

    Its attributes are its outputs: what other programs need to use the cluster.
    """

    def __init__(self, name: str, settings: Settings, opts: pulumi.ResourceOptions | None = None) -> None:
        """Declare the cluster; `name` is also the name of the servers' StatefulSet and Service.

        Raises RunError, before anything is registered, if the cluster cannot have the name, a setting or a change.
        """
        add_ons = AddOns()
        facts = observe(name, settings, opts or pulumi.ResourceOptions(), add_ons.contribute)
        settings = settings.model_copy(update=facts.local_images)
        plan = decide(settings, facts)

        with without_source_positions():
            options = hiding(plan.settings, plan.added.secrets, facts.opts)
            super().__init__(COMPONENT_TYPE, name, component_inputs(settings), options)
            for warning in plan.warnings:
                pulumi.warn(warning, self)
            for note in plan.notes:
                pulumi.info(note, self)
            refuse_takeover(plan.naming, plan.settings, plan.update, self, facts.opts)
            failure = Failure(name)
            parts = _declare(plan, add_ons, failure, Steps(self))
        self._publish(plan, parts, failure)

    def _publish(self, plan: Plan, parts: Parts, failure: Failure) -> None:
        """Register the outputs, and the checks that keep Pulumi from its deletions after a failure."""
        name = plan.naming.name
        self._checks = [
            fail_with_children(self, f"The update of the cluster {name} has failed, so Pulumi deletes nothing")
        ]
        if not plan.update.adopts:
            self._checks.append(require_agents(parts.evidence, name))
        values = hide(plan.settings, plan.added.secrets, output_values(parts))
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


def _declare(plan: Plan, add_ons: AddOns, failure: Failure, steps: Steps) -> Parts:
    """Declare the resources, phase by phase. Return what the outputs need."""
    base = phases.lay_foundation(plan, phases.guard(plan, steps), steps)
    checked = phases.check_servers(plan, base, add_ons.create_checks(base, steps.next()), failure, steps)
    prepared = phases.prepare(base, checked, partial(add_ons.prepare, base, failure), steps)
    agents = phases.run_agents(base, checked, prepared, steps)
    healthy = phases.check_health(base, agents, steps)
    parts = phases.open_up(plan, base, agents, healthy, steps)
    add_ons.create(phases.healthy_core(base, agents, healthy, steps))
    phases.protect(plan, base, healthy, steps)
    return parts
