"""All add-ons, in a fixed order."""

from typing import cast

import pulumi
from pulumi_kubernetes.batch.v1 import Job

from consul_cluster.addons.base import AddOn, AddOnCluster
from consul_cluster.addons.catalog.add_on import Catalog
from consul_cluster.addons.config_entries.add_on import ConfigEntries
from consul_cluster.addons.dns.add_on import Dns
from consul_cluster.addons.gateways.add_on import Gateways
from consul_cluster.addons.mesh.add_on import Mesh
from consul_cluster.addons.monitoring.add_on import Monitoring
from consul_cluster.addons.official_chart.add_on import OfficialChart
from consul_cluster.addons.peering.add_on import Peering
from consul_cluster.addons.references import add_on_references
from consul_cluster.addons.snapshots.add_on import Snapshots
from consul_cluster.addons.syncs.add_on import Syncs
from consul_cluster.addons.team_rules.add_on import TeamRules
from consul_cluster.addons.vault_ca.add_on import VaultAsCa
from consul_cluster.all_settings import Settings
from consul_cluster.basics.naming import Naming
from consul_cluster.engine.failures import Failure
from consul_cluster.phases import Foundation, HealthyCore
from consul_cluster.resources.contribution import Contribution, combined
from consul_cluster.resources.kubernetes.cluster import Cluster
from consul_cluster.resources.kubernetes.references import public_values
from consul_cluster.state.update import Update

ADD_ONS: tuple[type[AddOn], ...] = (
    ConfigEntries,
    OfficialChart,
    Dns,
    Snapshots,
    Monitoring,
    Peering,
    Syncs,
    Catalog,
    Mesh,
    TeamRules,
    Gateways,
    VaultAsCa,
)
"""The order of their steps in the ACL Job, of their rules in NetworkPolicies, and of their `create`."""


class AddOns:
    """The add-ons of one cluster. Each method calls that of every add-on."""

    def __init__(self) -> None:
        self._all = [add_on() for add_on in ADD_ONS]

    def contribute(self, naming: Naming, settings: Settings, update: Update) -> Contribution:
        """Return what the core must do for the add-ons. Pure."""
        named = Contribution(references=[*add_on_references(public_values(settings), naming.namespace)])
        return combined([*(each.contribute(naming, settings, update) for each in self._all), named])

    def create_checks(self, base: Foundation, opts: pulumi.ResourceOptions) -> list[Job]:
        """Create the Jobs that run before the pre-flight check."""
        cluster = _with_all_settings(base.cluster)
        return [job for each in self._all for job in each.create_checks(cluster, base, opts)]

    def prepare(self, base: Foundation, failure: Failure, opts: pulumi.ResourceOptions) -> list[Job]:
        """Create the Jobs that call the running servers before these change."""
        cluster = _with_all_settings(base.cluster)
        return [job for each in self._all for job in each.prepare(cluster, base, failure, opts)]

    def create(self, core: HealthyCore) -> None:
        """Create the add-ons' resources."""
        for each in self._all:
            each.create(_with_all_settings(core.cluster), core)


def _with_all_settings(cluster: Cluster) -> AddOnCluster:
    """Return the cluster with the type that its settings have: the core passes on those that it got."""
    return AddOnCluster(cluster.naming, cast("Settings", cluster.settings), cluster.update, cluster.namespace)
