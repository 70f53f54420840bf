"""What an add-on is: README.md beside this file."""

from dataclasses import dataclass

import pulumi
from pulumi_kubernetes.batch.v1 import Job

from consul_cluster.all_settings import Settings
from consul_cluster.basics.naming import Naming
from consul_cluster.engine.failures import Failure
from consul_cluster.phases import Foundation, HealthyCore
from consul_cluster.resources.contribution import Contribution
from consul_cluster.resources.kubernetes.cluster import Cluster
from consul_cluster.state.update import Update


@dataclass(frozen=True)
class AddOnCluster(Cluster):
    """A cluster that is being declared, with the settings of all add-ons."""

    settings: Settings


class AddOn:
    """A feature beyond the cluster itself. If it is off, it creates nothing, but may contribute a clean-up.

    Most add-ons override only `contribute` and `create`.
    """

    def contribute(self, naming: Naming, settings: Settings, update: Update) -> Contribution:
        """Return what the core must do for this add-on. Pure."""
        return Contribution()

    def create_checks(self, cluster: AddOnCluster, base: Foundation, opts: pulumi.ResourceOptions) -> list[Job]:
        """Create Jobs that run before the pre-flight check. If one fails, the update changes nothing in Consul."""
        return []

    def prepare(
        self, cluster: AddOnCluster, base: Foundation, failure: Failure, opts: pulumi.ResourceOptions
    ) -> list[Job]:
        """Create Jobs that call the running servers before these change. With `opts`, a Job waits for the tokens."""
        return []

    def create(self, cluster: AddOnCluster, core: HealthyCore) -> None:
        """Create the add-on's resources."""
