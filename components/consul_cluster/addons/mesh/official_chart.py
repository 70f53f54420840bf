"""What HashiCorp's Helm chart needs to use the servers as `externalServers`: docs/how-to/addons/official-chart.md."""

from collections.abc import Iterator
from dataclasses import replace

import pulumi
from pulumi_kubernetes.core.v1 import Secret

from consul_cluster.cluster import Cluster
from consul_cluster.consul.acl_tokens import CHART
from consul_cluster.consul.agent_config import CA_CERTIFICATE
from consul_cluster.kubernetes.filled_secret import fill_secret
from consul_cluster.kubernetes.namespace import ensure_namespace
from consul_cluster.settings import Problem, Settings
from consul_cluster.trust.authority import Authority

# The key of the chart's token in the Secret.
_TOKEN = "token"  # noqa: S105 - a file's name


def create_chart_secret(
    cluster: Cluster, authority: Authority, issued: pulumi.Output[dict[str, str]] | None, opts: pulumi.ResourceOptions
) -> None:
    """Create the Secret with the CA certificates and the chart's token in `chart_namespace`, if that is set.

    `issued` are the ACL tokens by name.
    """
    settings = cluster.settings
    if not settings.chart_namespace or issued is None:
        return
    name = f"{cluster.naming.name}-chart"
    chart = replace(cluster, namespace=ensure_namespace(name, settings.chart_namespace, settings, opts))
    secret = Secret(name, metadata=chart.metadata(name), opts=opts)
    fill_secret(name, chart, secret.metadata.name, {CA_CERTIFICATE: authority.chains, _TOKEN: issued[CHART]}, opts)


def shared_namespace(settings: Settings) -> Iterator[Problem]:
    """Yield a problem if the chart's namespace is the cluster's. Pure."""
    if settings.chart_namespace == settings.namespace:
        reason = "it is the cluster's namespace: give the chart a namespace of its own, such as consul-gateways"
        yield settings.problem("chart_namespace", settings.chart_namespace, reason)._replace(allowed="")
