"""Scheduled snapshots as an add-on."""

from collections.abc import Iterator
from typing import Any

import pulumi
from pulumi_kubernetes.batch.v1 import Job

from consul_cluster.addons.base import AddOn, AddOnCluster
from consul_cluster.addons.monitoring.alert_rule import HOUR_SECONDS, alert_rule
from consul_cluster.addons.snapshots.names import SNAPSHOT, SNAPSHOT_TEST
from consul_cluster.addons.snapshots.schedules import NEVER_RUNS, never_runs
from consul_cluster.addons.snapshots.snapshot_jobs import (
    SnapshotScripts,
    create_snapshot_cron_jobs,
    create_snapshot_job,
    create_snapshot_scripts,
)
from consul_cluster.all_settings import Settings
from consul_cluster.basics.identity import SERVER
from consul_cluster.basics.naming import Naming
from consul_cluster.engine.failures import Failure
from consul_cluster.phases import Foundation, HealthyCore
from consul_cluster.resources.consul.acl_tokens import Token
from consul_cluster.resources.consul.agent_config import HTTPS_PORT
from consul_cluster.resources.contribution import Contribution
from consul_cluster.resources.kubernetes.connections import ANYBODY, Connection, agent_pods, tcp, workload_pods
from consul_cluster.settings import PROJECT
from consul_cluster.state.update import Update


class Snapshots(AddOn):
    """The CronJobs that save and test snapshots, and a Job that does both during an update.

    That Job runs before the servers change if they prepare the update, and otherwise after the health check.
    """

    # `prepare` sets these for `create`.
    _scripts: SnapshotScripts
    _job_opts: pulumi.ResourceOptions

    def contribute(self, naming: Naming, settings: Settings, update: Update) -> Contribution:
        """Return the Jobs' token and connections, and the alert about old snapshots."""
        if not settings.snapshot_schedule:
            return Contribution()
        return Contribution(
            warnings=[*_rare_snapshots(settings)],
            workloads=[naming.of(SNAPSHOT), naming.of(SNAPSHOT_TEST)],
            connections=[*_connections(naming, settings)],
            # A snapshot contains all tokens, so Consul gives it only to a token that may change them:
            # https://developer.hashicorp.com/consul/api-docs/snapshot#generate-snapshot
            tokens=[Token(SNAPSHOT, settings.agent_keys, 'acl = "write"\n', mounted=True)],
            alerts=[_age_alert(naming, settings)],
        )

    def prepare(
        self, cluster: AddOnCluster, base: Foundation, failure: Failure, opts: pulumi.ResourceOptions
    ) -> list[Job]:
        """Create the Secret with the passwords, and the Job if it comes before the servers change."""
        if not cluster.settings.snapshot_schedule:
            return []
        self._scripts, self._job_opts = create_snapshot_scripts(cluster, base.acl, base.keys, base.opts), opts
        if not cluster.update.prepares:
            return []
        return [create_snapshot_job(cluster, base.files, self._scripts, [], failure.watched(opts))]

    def create(self, cluster: AddOnCluster, core: HealthyCore) -> None:
        """Create the CronJobs, and the Job unless `prepare` has."""
        if not cluster.settings.snapshot_schedule:
            return
        create_snapshot_cron_jobs(cluster, core.files, self._scripts, core.steps.next())
        if not cluster.update.prepares:
            # In both cases, the Job has the same dependencies in the stack's state.
            create_snapshot_job(cluster, core.files, self._scripts, [core.healthy], self._job_opts)


def _connections(naming: Naming, settings: Settings) -> Iterator[Connection]:
    save, test = naming.of(SNAPSHOT), naming.of(SNAPSHOT_TEST)
    yield workload_pods(naming, save), agent_pods(naming, SERVER), tcp(HTTPS_PORT)
    if settings.snapshot_port:
        yield workload_pods(naming, save, test), ANYBODY, tcp(settings.snapshot_port)


def _rare_snapshots(settings: Settings) -> Iterator[str]:
    """Yield a warning if a schedule never runs, or so rarely that the alert fires."""
    schedules = {
        "snapshotSchedule": settings.snapshot_schedule,
        "snapshotTestSchedule": settings.snapshot_test_schedule,
    }
    if idle := [key for key, numbers in schedules.items() if never_runs(numbers)]:
        yield from (f"{PROJECT}:{key}: {NEVER_RUNS}. Choose another day or month" for key in idle)
    elif (hours := settings.snapshot_pause_hours) >= settings.snapshot_max_age_hours:
        yield (
            f"{PROJECT}:snapshotMaxAgeHours: up to {hours} hours pass between two snapshots, or two of their tests, so "
            f"an alert about their age would fire. Set {hours + 1} or more"
        )


def _age_alert(naming: Naming, settings: Settings) -> dict[str, Any]:
    save, test = naming.of(SNAPSHOT), naming.of(SNAPSHOT_TEST)
    both = f'{{namespace="{naming.namespace}", cronjob=~"{save}|{test}"}}'
    # Metrics of kube-state-metrics: https://github.com/kubernetes/kube-state-metrics/blob/main/docs/metrics/workload/cronjob-metrics.md
    success = f"kube_cronjob_status_last_successful_time{both} or kube_cronjob_created{both}"
    return alert_rule(
        naming,
        "ConsulSnapshotTooOld",
        f"time() - min({success}) > {settings.snapshot_max_age_hours * HOUR_SECONDS}",
        minutes=5,
        severity="critical",
        summary="no snapshot was saved, or none was tested, for {{ $value | humanizeDuration }}",
        action=f"Read the logs of the last runs: `kubectl -n {naming.namespace} get jobs`. They save a snapshot "
        f"({save}) and test it ({test}).",
        page="commands/snapshot",
    )
