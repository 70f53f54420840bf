"""All settings of a stack in one flat class: those of the core, and those of the add-ons. Pure."""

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
from consul_cluster.settings import Problem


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
    """A stack's settings."""

    @classmethod
    def _unknown_key(cls, key: str, value: str) -> Problem:
        return chart_value(key, value) or super()._unknown_key(key, value)
