"""The Kubernetes objects through which Prometheus and Grafana find the alerts, the dashboard and the metrics."""

import hashlib
import json
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

import pulumi
import yaml
from pulumi_kubernetes.apiextensions import CustomResource
from pulumi_kubernetes.core.v1 import ConfigMap

from consul_cluster.addons.base import AddOnCluster
from consul_cluster.addons.monitoring.alerts import alert_rules
from consul_cluster.all_settings import Settings
from consul_cluster.basics.identity import CLIENT, SERVER
from consul_cluster.basics.naming import Naming
from consul_cluster.resources.consul.agent_config import CA_CERTIFICATE, METRICS_PATH
from consul_cluster.resources.kubernetes.connections import Peers, in_addresses, in_namespaces
from consul_cluster.resources.kubernetes.immutable import create_secret
from consul_cluster.resources.trust.authority import Authority

# https://prometheus-operator.dev/docs/api-reference/api/
OPERATOR_API = "monitoring.coreos.com/v1"

# The key of the metrics token in the Secret.
_TOKEN = "metrics-token"  # noqa: S105 - a file's name

# The key of the ConfigMap with the alerts.
RULES_FILE = "alerts.yaml"

# Grafana's sidecar finds dashboards by this label, which is the default of the charts of Grafana and of
# kube-prometheus-stack.
_DASHBOARD_LABELS = {"grafana_dashboard": "1"}

_DASHBOARD = Path(__file__).with_name("dashboard.json")


def create_monitoring(
    cluster: AddOnCluster,
    authority: Authority,
    token: pulumi.Output[str] | None,
    others: Sequence[Mapping[str, Any]],
    opts: pulumi.ResourceOptions,
) -> None:
    """Create the dashboard and the alerts, if the settings want them; `token` is the metrics token; None without ACLs.

    With the Prometheus Operator the alerts are a PrometheusRule, and ServiceMonitors scrape the agents; the operator's
    CRDs must exist. Without it the alerts are a rules file in a ConfigMap.
    """
    naming, settings = cluster.naming, cluster.settings
    if settings.monitoring == "none":
        return
    rules = authority.expiry.apply(lambda expiry: {"groups": [alert_rules(naming, settings, expiry, others)]})
    dashboard = json.dumps(dashboard_model(naming), sort_keys=True)
    name = f"{naming.name}-dashboard"
    # The sidecar writes the dashboards of all namespaces into one folder, so the file's name contains the namespace.
    _create_config_map(name, cluster, {f"{naming.namespace}-{name}.json": dashboard}, _DASHBOARD_LABELS, opts)
    if settings.monitoring == "annotations":
        text = rules.apply(_yaml)
        _create_config_map(f"{naming.name}-alerts", cluster, {RULES_FILE: text}, {}, opts)
        return
    metadata = cluster.metadata(naming.name)
    CustomResource(naming.name, OPERATOR_API, "PrometheusRule", metadata=metadata, spec=rules, opts=opts)
    # Use a separate Secret: the operator can read it, so it holds only the CA certificate and the metrics token.
    data = {CA_CERTIFICATE: authority.certificates} | ({_TOKEN: token} if token else {})
    secret = create_secret(f"{naming.name}-metrics", cluster, data, opts).metadata.name
    for service, component in ((naming.name, SERVER), (naming.clients, CLIENT)):
        spec = service_monitor(naming, service, component, secret, with_token=token is not None)
        metadata = cluster.metadata(service, component)
        CustomResource(service, OPERATOR_API, "ServiceMonitor", metadata=metadata, spec=spec, opts=opts)


def _yaml(rules: dict[str, Any]) -> str:
    return yaml.safe_dump(rules, allow_unicode=True, sort_keys=False, width=1000)


def dashboard_model(naming: Naming) -> dict[str, Any]:
    """Return Grafana's JSON model of the dashboard, with this cluster's namespace preselected.

    https://grafana.com/docs/grafana/latest/dashboards/build-dashboards/view-dashboard-json-model/
    """
    model = json.loads(_DASHBOARD.read_text("utf-8"))
    (namespace,) = (variable for variable in model["templating"]["list"] if variable["name"] == "namespace")
    namespace["current"] = {"text": naming.namespace, "value": naming.namespace}
    # Hash the names: Grafana allows 40 characters, and a namespace may have 63.
    uid = hashlib.sha256(f"{naming.namespace}/{naming.name}".encode()).hexdigest()[:32]
    return model | {"uid": uid, "title": f"Consul in {naming.namespace}"}


def service_monitor(
    naming: Naming, service: str, component: str, secret: pulumi.Input[str], *, with_token: bool
) -> dict[str, Any]:
    """Return a ServiceMonitor spec for the agents behind a headless Service; the Secret has the CA and the token.

    https://prometheus-operator.dev/docs/api-reference/api/#monitoring.coreos.com/v1.ServiceMonitorSpec
    """
    endpoint: dict[str, Any] = {
        "port": "https",
        "scheme": "https",
        "path": METRICS_PATH,
        "params": {"format": ["prometheus"]},
        "tlsConfig": {"ca": {"secret": {"name": secret, "key": CA_CERTIFICATE}}, "serverName": naming.host(service)},
        # Keep one Service only: the UI Service has the same labels and would add each server a second time.
        "relabelings": [{"sourceLabels": ["__meta_kubernetes_service_name"], "regex": service, "action": "keep"}],
    }
    if with_token:
        endpoint["authorization"] = {"credentials": {"name": secret, "key": _TOKEN}}
    return {"selector": {"matchLabels": naming.labels(component)}, "endpoints": [endpoint]}


def _create_config_map(
    name: str,
    cluster: AddOnCluster,
    data: dict[str, pulumi.Input[str]],
    labels: dict[str, str],
    opts: pulumi.ResourceOptions,
) -> None:
    """Create a ConfigMap with a fixed name, which other tools refer to."""
    metadata = cluster.metadata(name)
    ConfigMap(name, metadata={**metadata, "labels": cluster.naming.labels() | labels}, data=data, opts=opts)


def scrapers(settings: Settings) -> Peers:
    """Return from where Prometheus calls; nothing without `monitoring_namespace`. Pure."""
    prometheus = in_namespaces([settings.monitoring_namespace])
    return prometheus and [*prometheus, *in_addresses(settings.node_addresses)]


def scrape_annotations(settings: Settings, port: int) -> dict[str, str]:
    """Return the annotations by which Prometheus finds /metrics at a pod's port, if it looks for annotations. Pure."""
    wanted = {"prometheus.io/scrape": "true", "prometheus.io/port": str(port), "prometheus.io/path": "/metrics"}
    return wanted if settings.monitoring == "annotations" else {}
