"""The gateways as an add-on."""

from consul_cluster.addons.base import AddOn, AddOnCluster
from consul_cluster.addons.gateways.gateway_access import gateway_connections, gateway_tokens
from consul_cluster.addons.gateways.gateway_entries import unusable_gateways
from consul_cluster.addons.gateways.gateway_pods import create_gateways
from consul_cluster.addons.gateways.gateway_services import service_specs
from consul_cluster.addons.gateways.gateway_warnings import gateway_warnings
from consul_cluster.addons.gateways.names import gateway_name
from consul_cluster.all_settings import Settings
from consul_cluster.basics.naming import Naming
from consul_cluster.phases import HealthyCore
from consul_cluster.resources.contribution import Contribution
from consul_cluster.state.update import Update


class Gateways(AddOn):
    """The API gateways, the terminating gateway and the mesh gateway. They come after the mesh, and wait for it."""

    def contribute(self, naming: Naming, settings: Settings, update: Update) -> Contribution:
        """Return the gateways' tokens and connections, and what may be wrong with their settings."""
        return Contribution(
            problems=[*unusable_gateways(settings, update.confirmed.image)],
            warnings=[*gateway_warnings(naming, settings)],
            workloads=[gateway_name(naming, gateway) for gateway in settings.gateways],
            connections=[*gateway_connections(naming, settings)] if settings.gateways else [],
            services=[gateway_name(naming, gateway) for gateway in service_specs(settings)],
            tokens=[*gateway_tokens(settings)],
        )

    def create(self, cluster: AddOnCluster, core: HealthyCore) -> None:
        """Create the gateways' Services and Deployments."""
        create_gateways(cluster, core.acl, core.steps.next())
