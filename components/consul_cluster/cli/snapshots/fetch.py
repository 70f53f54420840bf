"""Fetch a scheduled snapshot, also if no server runs any more."""

from pathlib import Path

from consul_cluster.addons.snapshots import SCRIPTS
from consul_cluster.addons.snapshots.names import SNAPSHOT_TEST
from consul_cluster.cli.recorded_clusters import RecordedCluster
from consul_cluster.cli.server import CA_CERTIFICATES, Server, check_context
from consul_cluster.cli.snapshots.save import new_file, receive
from consul_cluster.cli.temporary_pod import temporary_pod
from consul_cluster.cli.terminal import OperationError
from consul_cluster.resources.kubernetes.scripts import read_program

_PROGRAM = f"set +e\n{read_program(SCRIPTS / 'snapshots.sh')}"


def fetch(stack: str, cluster: RecordedCluster, snapshot: str, file: Path) -> None:
    """Write a scheduled snapshot, by its ID or `latest`, to a new file. Raises OperationError if there is none."""
    server = Server(cluster.naming)
    name = cluster.naming.of(SNAPSHOT_TEST)
    if not (cron_job := server.find("cronjob", name)):
        raise OperationError(
            f"The namespace {cluster.naming.namespace} has no scheduled snapshots: set snapshotSchedule, or name a "
            "snapshot that you have saved (docs/how-to/operations/restore.md)"
        )
    template = cron_job["spec"]["jobTemplate"]["spec"]["template"]
    print("Waiting for a pod that can read the snapshots", flush=True)
    with new_file(file) as writable, temporary_pod(server, name, template) as pod:
        check_context(stack, cluster, pod.run(CA_CERTIFICATES))
        pod.run(_PROGRAM, "fetch", snapshot)
        receive(pod, "$WORK/consul.snap", writable)
