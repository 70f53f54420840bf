"""All settings of a stack in one flat class: those of the core, and those of the add-ons."""

from typing import Any, Self, Unpack

import pulumi

from consul_cluster.addons.catalog.settings import CatalogSettings
from consul_cluster.addons.config_entries.settings import EntrySettings
from consul_cluster.addons.dns.settings import DnsSettings
from consul_cluster.addons.gateways.settings import GatewaySettings
from consul_cluster.addons.helm_values import chart_value
from consul_cluster.addons.mesh.settings import MeshSettings
from consul_cluster.addons.monitoring.settings import MonitoringSettings
from consul_cluster.addons.official_chart.settings import ChartSettings
from consul_cluster.addons.peering.settings import PeerSettings
from consul_cluster.addons.snapshots.settings import SnapshotSettings
from consul_cluster.addons.syncs.settings import SyncSettings
from consul_cluster.addons.team_rules.settings import TeamRuleSettings
from consul_cluster.addons.vault_ca.settings import VaultSettings
from consul_cluster.args import SettingsArgsDict
from consul_cluster.engine.arguments import resolved
from consul_cluster.engine.stack import stack_config
from consul_cluster.settings import PROJECT, Problem, SettingsError
from consul_cluster.settings.origin import Origin
from consul_cluster.settings.placeholders import validate_with_placeholders
from consul_cluster.settings.problems import HIDDEN
from consul_cluster.settings.unknown_keys import has_prefix
from consul_cluster.settings.validation_errors import without_secrets

_PUBLIC = "it is a secret, and this setting cannot be hidden. Pass it through Pulumi's unsecret"


# Pydantic puts the fields of the last class first. Each class has those of the core, and of the add-ons that it needs.
class Settings(
    VaultSettings,
    SnapshotSettings,
    DnsSettings,
    GatewaySettings,
    PeerSettings,
    SyncSettings,
    TeamRuleSettings,
    MonitoringSettings,
    EntrySettings,
    MeshSettings,
    ChartSettings,
    CatalogSettings,
):
    """The settings of a cluster: docs/reference/settings.md."""

    def __init__(self, **values: Unpack[SettingsArgsDict]) -> None:
        """Wait for the outputs among the values, and validate all. None stands for the default.

        Raises SettingsError, which names every value that cannot be used.
        """
        keys, entries = self._keys(), self.entries()
        arguments = {keys.get(name, name): resolved(name, value) for name, value in values.items()}
        secrets = frozenset(key for key, argument in arguments.items() if argument.secret)
        if public := [entry.key for entry in entries if entry.setting.secret is False and entry.key in secrets]:
            raise SettingsError([Problem(key, HIDDEN, "", _PUBLIC) for key in public], in_python=True)
        given = {
            key: argument.value
            for key, argument in arguments.items()
            if argument.value is not None or key not in keys.values()
        }
        try:
            unknown = validate_with_placeholders(given, super().__init__)
        except SettingsError as error:
            problems = [without_secrets(problem, secrets, entries) for problem in error.problems]
            raise SettingsError(problems, in_python=True) from None
        resources = {resource for argument in arguments.values() for resource in argument.resources}
        self._origin = Origin(secrets, python_keys={*keys.values()}, unknown=unknown, resources=resources)

    @classmethod
    def from_config(cls, name: str = PROJECT, /, **values: Unpack[SettingsArgsDict]) -> Self:
        """Return the settings in the stack's configuration, whose keys begin with `name:`, with `values` on top.

        Raises SettingsError, also for a key with this prefix that is no setting.
        """
        config, secret_keys = stack_config()
        if name != pulumi.get_project():
            # The other keys belong to the program, or to its other clusters.
            config = {key: value for key, value in config.items() if has_prefix(key, name)}
        arguments: dict[str, Any] = {**values}
        return cls.of_stack(config, secret_keys, name, arguments)

    @classmethod
    def _unknown_key(cls, key: str, value: str) -> Problem:
        return chart_value(key, value) or super()._unknown_key(key, value)
