"""What all syncs need, as an add-on. Each sync belongs to its own add-on, which calls sync_pods.py."""

from typing import Any

import pulumi
from pulumi_kubernetes.apiextensions import CustomResource
from pulumi_kubernetes.batch.v1 import Job

from consul_cluster.addons.base import AddOn, AddOnCluster
from consul_cluster.addons.monitoring.alert_rule import alert_rule
from consul_cluster.addons.monitoring.prometheus_objects import OPERATOR_API, scrapers
from consul_cluster.addons.syncs.program.health import AGE_METRIC
from consul_cluster.addons.syncs.settings import DEFAULT_SYNC_IMAGE
from consul_cluster.addons.syncs.sync_pods import HEALTH_PORT, HEALTH_PORT_NAME
from consul_cluster.all_settings import Settings
from consul_cluster.basics.identity import INSTANCE_LABEL, NAME_LABEL
from consul_cluster.basics.naming import Naming
from consul_cluster.phases import Foundation, HealthyCore
from consul_cluster.resources.contribution import Contribution
from consul_cluster.resources.jobs.script_job import create_check, script_container
from consul_cluster.resources.kubernetes.connections import tcp, workload_pods
from consul_cluster.resources.kubernetes.lint_waivers import waivers
from consul_cluster.settings import PROJECT
from consul_cluster.state.update import Update

# Each task of an idle sync has a good round at least every 25 s.
_STALLED_SECONDS = 120

_IMAGE_CHECK = "sync-image"

# `consul-cluster` reads the problems of Services with `cat`.
_CHECK = """\
import shutil, ssl, sys
if sys.version_info < (3, 11):
    sys.exit("The image has Python %d.%d; allowed: 3.11 or later" % sys.version_info[:2])
if not shutil.which("cat"):
    sys.exit("The image lacks the program cat")
"""

CHECK_COMMAND = ["python3", "-c", _CHECK]


class Syncs(AddOn):
    """The check of the syncs' image, and how Prometheus watches them."""

    def contribute(self, naming: Naming, settings: Settings, update: Update) -> Contribution:
        """Return the check's Job, the connections of Prometheus, and an alert for each sync."""
        if not (names := [*map(naming.of, settings.sync_roles)]):
            return Contribution()
        scrapes = [(scrapers(settings), workload_pods(naming, *names), tcp(HEALTH_PORT))]
        return Contribution(
            workloads=[naming.of(_IMAGE_CHECK)],
            connections=scrapes if settings.monitoring_namespace else [],
            alerts=[_stalled_alert(naming, name) for name in names],
        )

    def create_checks(self, cluster: AddOnCluster, base: Foundation, opts: pulumi.ResourceOptions) -> list[Job]:
        """Try the image before anything depends on it."""
        return [_create_image_check(cluster, opts)] if cluster.settings.sync_roles else []

    def create(self, cluster: AddOnCluster, core: HealthyCore) -> None:
        """Create a PodMonitor for the Prometheus Operator."""
        naming, settings = cluster.naming, cluster.settings
        if settings.sync_roles and settings.monitoring == "operator":
            names = {"key": NAME_LABEL, "operator": "In", "values": [*map(naming.of, settings.sync_roles)]}
            spec = {
                "selector": {"matchLabels": {INSTANCE_LABEL: naming.name}, "matchExpressions": [names]},
                "podMetricsEndpoints": [{"port": HEALTH_PORT_NAME}],
            }
            name = naming.of("syncs")
            CustomResource(name, OPERATOR_API, "PodMonitor", metadata=cluster.metadata(name), spec=spec, opts=core.opts)


def _create_image_check(cluster: AddOnCluster, opts: pulumi.ResourceOptions) -> Job:
    """Create the Job that ends the update if the image cannot be pulled or used. It runs for each new image."""
    settings, image = cluster.settings, cluster.settings.sync_image
    container = script_container(image, CHECK_COMMAND, {}, settings.client_resources)
    advice = (
        f"The syncs need {PROJECT}:syncImage = {image} to have Python 3.11 or later. No sync has changed. "
        f"If the nodes cannot pull it, mirror docker.io/library/{DEFAULT_SYNC_IMAGE} to a registry that they can "
        "reach, set syncImage to the copy, and run pulumi up"
    )
    return create_check(cluster.naming.of(_IMAGE_CHECK), cluster, container, waivers(settings, image), opts, advice)


def _stalled_alert(naming: Naming, name: str) -> dict[str, Any]:
    """Return the alert for a task that neither pod gets done. Pods that are gone, or not scraped, count too.

    The result has no labels: pods in a crash loop would change them, and so restart the alert's wait.
    """
    ages = f'{AGE_METRIC}{{namespace="{naming.namespace}", sync="{name}"}}'
    rule = alert_rule(
        naming,
        "ConsulSyncStalled",
        f"(max(min by (task) ({ages})) or vector(Inf)) > {_STALLED_SECONDS}",
        minutes=5,
        severity="warning",
        summary=f"no pod of {name} reports a good round, so changes in Kubernetes may not reach Consul",
        action=f"Read `kubectl -n {naming.namespace} logs deployment/{name}`. If it shows no failure, let Prometheus "
        f"scrape the port {HEALTH_PORT} of these pods.",
        page="docs/monitor",
    )
    return rule | {"labels": rule["labels"] | {"sync": name}}
