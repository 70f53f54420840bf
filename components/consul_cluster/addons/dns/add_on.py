"""Consul's names in Kubernetes' DNS as an add-on."""

from consul_cluster.addons.base import AddOn, AddOnCluster
from consul_cluster.addons.dns.cluster_dns import create_cluster_dns
from consul_cluster.all_settings import Settings
from consul_cluster.basics.identity import DNS_NAMESPACE
from consul_cluster.basics.naming import Naming
from consul_cluster.phases import HealthyCore
from consul_cluster.resources.consul.agent_config import DNS_PORT
from consul_cluster.resources.contribution import Contribution
from consul_cluster.resources.kubernetes.connections import (
    agent_pods,
    in_addresses,
    in_namespaces,
    openshift_dns,
    tcp_and_udp,
)
from consul_cluster.state.update import Update


class Dns(AddOn):
    """The server block with which CoreDNS forwards Consul's names to the agents."""

    def contribute(self, naming: Naming, settings: Settings, update: Update) -> Contribution:
        """Return the connection from Kubernetes' DNS to the agents."""
        if settings.cluster_dns == "none":
            return Contribution()
        # A node's DNS cache calls from the host network.
        callers = [*in_namespaces([DNS_NAMESPACE]), *openshift_dns(settings), *in_addresses(settings.node_addresses)]
        return Contribution(connections=[(callers, agent_pods(naming), tcp_and_udp(DNS_PORT))])

    def create(self, cluster: AddOnCluster, core: HealthyCore) -> None:
        """Add the block to CoreDNS's configuration."""
        create_cluster_dns(cluster, core.dns, core.steps.next())
