"""What HashiCorp's Helm chart needs to use the servers as `externalServers`, as an add-on."""

from collections.abc import Iterator
from dataclasses import replace

from pulumi_kubernetes.core.v1 import Secret

from consul_cluster.addons.base import AddOn, AddOnCluster
from consul_cluster.all_settings import Settings
from consul_cluster.basics.identity import SERVER
from consul_cluster.basics.naming import Naming
from consul_cluster.phases import HealthyCore
from consul_cluster.resources.consul.acl_tokens import READ, Token
from consul_cluster.resources.consul.agent_config import CA_CERTIFICATE, GRPC_TLS_PORT, HTTPS_PORT
from consul_cluster.resources.contribution import Contribution
from consul_cluster.resources.kubernetes.connections import (
    ANYBODY,
    KUBERNETES_API,
    Connection,
    agent_pods,
    in_namespaces,
    tcp,
)
from consul_cluster.resources.kubernetes.filled_secret import fill_secret
from consul_cluster.resources.namespace import ensure_namespace
from consul_cluster.settings import Problem
from consul_cluster.state.update import Update

CHART = "chart"
"""The name of the chart's token."""

# The key of the chart's token in the Secret.
_TOKEN = "token"  # noqa: S105 - a file's name


class OfficialChart(AddOn):
    """The chart's token, its connections, and a Secret in its namespace."""

    def contribute(self, naming: Naming, settings: Settings, update: Update) -> Contribution:
        """Return the chart's token and connections."""
        if not settings.chart_namespace:
            return Contribution()
        return Contribution(
            problems=[*_shared_namespace(settings)],
            connections=[*_connections(naming, settings)],
            # Its Job server-acl-init asks an agent for the datacenter, and creates auth methods, policies and roles.
            tokens=[Token(CHART, settings.service_keys, f'acl = "write"\nagent_prefix {READ}')],
        )

    def create(self, cluster: AddOnCluster, core: HealthyCore) -> None:
        """Create the Secret with the CA certificates and the chart's token."""
        settings, name = cluster.settings, cluster.naming.of(CHART)
        if not settings.chart_namespace or core.tokens is None:
            return
        chart = replace(cluster, namespace=ensure_namespace(name, settings.chart_namespace, settings, core.opts))
        secret = Secret(name, metadata=chart.metadata(name), opts=core.opts)
        data = {CA_CERTIFICATE: core.authority.chains, _TOKEN: core.tokens[CHART]}
        fill_secret(name, chart, secret.metadata.name, data, core.opts)


def _connections(naming: Naming, settings: Settings) -> Iterator[Connection]:
    servers = agent_pods(naming, SERVER)
    # The chart's controllers and gateways use no client.
    yield in_namespaces([settings.chart_namespace]), servers, tcp(HTTPS_PORT, GRPC_TLS_PORT)
    if not settings.has_logins:
        # The chart's pods log in by auth methods of its own.
        yield servers, ANYBODY, KUBERNETES_API


def _shared_namespace(settings: Settings) -> Iterator[Problem]:
    """Yield a problem if the chart's namespace is the cluster's."""
    if settings.chart_namespace == settings.namespace:
        reason = "it is the cluster's namespace: give the chart a namespace of its own, such as consul-gateways"
        yield settings.problem("chart_namespace", settings.chart_namespace, reason)
