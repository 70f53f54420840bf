"""The ConsulCluster component."""

from datetime import UTC, datetime
from functools import partial

import pulumi
from pydantic.alias_generators import to_camel

from consul_cluster import phases
from consul_cluster.addons.all_add_ons import AddOns
from consul_cluster.all_settings import Settings
from consul_cluster.basics.identity import COMPONENT_TYPE
from consul_cluster.basics.naming import Naming
from consul_cluster.changes.own_state import own_state
from consul_cluster.changes.running_outputs import RunningOutputs, keep_outputs
from consul_cluster.changes.stack_state import last_outputs
from consul_cluster.changes.update import read_update
from consul_cluster.checks.before_update import check_changes, check_declaration, check_live_cluster, check_provider
from consul_cluster.checks.live_cluster import read_live_cluster
from consul_cluster.checks.update_warnings import provider_warnings, warnings
from consul_cluster.engine.failures import Failure, fail_with_children
from consul_cluster.engine.order import Steps
from consul_cluster.engine.output_values import result_of, value_of
from consul_cluster.engine.secret_settings import component_inputs, hide, hiding
from consul_cluster.engine.source_positions import without_source_positions
from consul_cluster.engine.stack import is_connected, read_state, require_engine
from consul_cluster.jobs.evidence import require_agents
from consul_cluster.kubernetes.namespace import refuse_takeover
from consul_cluster.kubernetes.platform_checks import platform_warnings, unanswered
from consul_cluster.kubernetes.storage_choice import described_storage, with_storage
from consul_cluster.outputs import OUTPUT_ATTRIBUTES, Outputs, output_values, running_values
from consul_cluster.trust.given_ca import given_cas


class ConsulCluster(pulumi.ComponentResource, Outputs):
    """A Consul cluster in a namespace of its own: servers, clients, their keys, certificates, volumes and Services.

    Its attributes are its outputs: what other programs need to use the cluster.
    """

    def __init__(self, name: str, settings: Settings, opts: pulumi.ResourceOptions | None = None) -> None:
        """Declare the cluster; `name` is also the name of the servers' StatefulSet and Service.

        Raises RunError, before anything is registered, if the cluster cannot have the name, a setting or a change.
        """
        require_engine()
        declared, opts = settings, opts or pulumi.ResourceOptions()
        naming, now = Naming(name, declared.namespace), datetime.now(UTC)
        check_provider(opts)
        state, opts = own_state(naming, read_state(), opts)
        update = read_update(name, declared, state)
        add_ons = AddOns()
        added = add_ons.contribute(naming, declared, update)
        check_declaration(naming, declared, update, added, now)
        live = read_live_cluster(declared, update, added, opts)
        depends = bool(opts.depends_on)
        # The volumes are part of the update's record.
        settings = with_storage(declared, update, live.platform, depends=depends)
        update = read_update(name, settings, state)
        given = given_cas(settings.ca_certificates, settings.ca_keys)
        check_changes(settings, update, given)
        doubts = check_live_cluster(settings, update, live, depends=depends)
        with without_source_positions():
            super().__init__(COMPONENT_TYPE, name, component_inputs(declared), hiding(settings, added.secrets, opts))
        for warning in (
            *doubts,
            *warnings(naming, settings, update, given, now),
            *added.warnings,
            *provider_warnings(opts),
            *platform_warnings(settings, update, live.platform),
            *live.warnings,
        ):
            pulumi.warn(warning, self)
        if update.new_volumes and is_connected() and (note := unanswered(live.platform)):
            pulumi.info(note, self)
        if not declared.names_storage:
            pulumi.info(described_storage(settings), self)

        steps, failure = Steps(self), Failure(name)
        with without_source_positions():
            refuse_takeover(naming, settings, update, self, opts)
            credentials = phases.guard(name, settings, update, added, given, steps)
            base = phases.lay_foundation(name, settings, update, added, credentials, steps)
            checked = phases.check_servers(base, add_ons.create_checks(base, steps.next()), failure, steps)
            prepared = phases.prepare(base, checked, partial(add_ons.prepare, base, failure), steps)
            agents = phases.run_agents(base, checked, prepared, steps)
            healthy = phases.check_health(base, agents, steps)
            parts = phases.open_up(base, agents, healthy, steps)
            add_ons.create(phases.healthy_core(base, agents, healthy, steps))
        self._checks = [
            fail_with_children(self, f"The update of the cluster {name} has failed, so Pulumi deletes nothing")
        ]
        if not update.adopts:
            self._checks.append(require_agents(agents.evidence, name))

        # The servers and tokens of an earlier attempt do not last.
        running = RunningOutputs(self, {} if update.starts_over else last_outputs(state, name), failure)
        values = hide(settings, added.secrets, output_values(parts))
        self._running = running_values(parts, values, running)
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
