"""Monitoring as an add-on."""

from consul_cluster.addons.base import AddOn, AddOnCluster
from consul_cluster.addons.monitoring.prometheus_objects import OPERATOR_API, create_monitoring, scrapers
from consul_cluster.all_settings import Settings
from consul_cluster.basics.identity import CLIENT, SERVER
from consul_cluster.basics.naming import Naming
from consul_cluster.phases import HealthyCore
from consul_cluster.resources.consul.acl_tokens import METRICS
from consul_cluster.resources.consul.agent_config import HTTPS_PORT, METRICS_PATH
from consul_cluster.resources.contribution import Contribution
from consul_cluster.resources.kubernetes.connections import agent_pods, tcp
from consul_cluster.resources.kubernetes.platform import Api
from consul_cluster.state.update import Update

# The usual relabelling rules of Prometheus read these annotations. Prometheus also needs the CA certificate and the
# metrics token.
_SCRAPE = {
    "prometheus.io/scrape": "true",
    "prometheus.io/scheme": "https",
    "prometheus.io/port": str(HTTPS_PORT),
    "prometheus.io/path": METRICS_PATH,
    "prometheus.io/param_format": "prometheus",
}

_SERVICE_MONITORS = Api(
    OPERATOR_API,
    "ServiceMonitor",
    "monitoring",
    "Install the Prometheus Operator, or set it to annotations: docs/how-to/addons/monitoring.md",
)


class Monitoring(AddOn):
    """How Prometheus and Grafana find the agents' metrics, the alerts of all add-ons, and the dashboard."""

    def contribute(self, naming: Naming, settings: Settings, update: Update) -> Contribution:
        """Return how Prometheus finds and reaches the agents."""
        agents = agent_pods(naming, SERVER) + agent_pods(naming, CLIENT)
        return Contribution(
            apis=[_SERVICE_MONITORS] if settings.monitoring == "operator" else [],
            connections=[(scrapers(settings), agents, tcp(HTTPS_PORT))] if settings.monitoring_namespace else [],
            agent_annotations=_SCRAPE if settings.monitoring == "annotations" else {},
        )

    def create(self, cluster: AddOnCluster, core: HealthyCore) -> None:
        """Create the alerts, the dashboard, and the objects for the Prometheus Operator."""
        token = core.tokens[METRICS] if core.tokens is not None else None
        create_monitoring(cluster, core.authority, token, core.added.alerts, core.opts)
