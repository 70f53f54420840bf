"""Form a new cluster after all servers have lost their data: from a snapshot, or empty."""

import tempfile
from collections.abc import Sequence
from pathlib import Path

import typer

from consul_cluster.basics.identity import selector
from consul_cluster.basics.polling import poll
from consul_cluster.cli.recorded_clusters import RecordedCluster, cluster_of
from consul_cluster.cli.recovery.completion import wait_until_complete
from consul_cluster.cli.recovery.minority import EMPTY, look
from consul_cluster.cli.server import Server, server_of
from consul_cluster.cli.snapshots.fetch import fetch
from consul_cluster.cli.snapshots.registrations import Registration
from consul_cluster.cli.snapshots.restore import restore
from consul_cluster.cli.snapshots.save import file_name
from consul_cluster.cli.snapshots.temporary_server import registrations_in, temporary_server
from consul_cluster.cli.terminal import OperationError, require_terminal, run_in_terminal

# A server that is needed by the majority stops after 120 s, and Kubernetes kills it 30 s later.
_TIMEOUT_SECONDS = 180


def fetch_last_snapshot(stack: str, cluster: RecordedCluster) -> Path:
    """Write the last scheduled snapshot to a new file in the current directory, and return its path.

    The file stays: a later run of the CronJob could save the new cluster before the data is restored.
    """
    file = Path(file_name(stack, "last"))
    fetch(stack, cluster, "latest", file)
    print(f"The last scheduled snapshot is in {file}")
    return file


def form_cluster(
    stack: str, cluster: RecordedCluster, snapshot: Path | None, options: Sequence[str], *, yes: bool
) -> str:
    """Form a new cluster with the data of a snapshot, or without data; return a summary.

    `options` are those of `pulumi`. Raises OperationError if a step fails.
    """
    if not yes:
        require_terminal()
    naming = cluster.naming
    server = Server(naming)
    data = f"with the data of {snapshot}" if snapshot else "without data"
    registrations: list[Registration] = []
    if snapshot:
        # A file that cannot be restored must not stop the recovery halfway.
        with temporary_server(server, snapshot) as temporary:
            registrations = registrations_in(temporary, cluster.vault_ca)
    jobs = [f"--replace=**Job::{job}" for job in (naming.acl, naming.health)]
    # The ACL Job creates the tokens, and the end of the update creates the ConfigMap again and closes the lock.
    update = ["--stack", stack, *options, "--refresh", *jobs]
    # An update that fails must not stop the recovery halfway either.
    run_in_terminal(["pulumi", "preview", *update])
    if not yes:
        typer.confirm(f"Form a new cluster {data}?", abort=True)
    if {*look(stack, cluster).values()} != {EMPTY}:
        raise OperationError("The servers have changed meanwhile: run the command again")
    print(f"The servers form a new cluster {data}", flush=True)
    if any(naming.lock_annotation in each["metadata"].get("annotations", ()) for each in cluster.objects):
        server.kubectl(*naming.unlock)
    # Without the ConfigMap, servers without data do not wait for a leader. The clients restart too, because they do not
    # trust Consul's own CA of the new cluster.
    server.kubectl("delete", "configmap", naming.formed, "--ignore-not-found")
    _restart_agents(server)
    try:
        run_in_terminal(["pulumi", "up", *(["--yes"] if yes else []), *update])
    except OperationError as error:
        rest = f"The new cluster has no data yet. To restore it, run consul-cluster restore {stack} {snapshot}"
        raise OperationError(f"{error}\n{rest}" if snapshot else str(error)) from None
    if not snapshot:
        return "The cluster has no data"
    with tempfile.TemporaryDirectory() as folder:
        updated = cluster_of(stack, naming.name, naming.namespace)
        restore(server_of(stack, updated), updated, snapshot, registrations, Path(folder, "empty.snap"))
    wait_until_complete(stack, cluster)
    return f"The cluster has the data of {snapshot}. What was written later is lost"


def _restart_agents(server: Server) -> None:
    """Delete the pods of all agents at once, and wait until they have ended.

    Wait by UID: `kubectl delete` could mistake a new pod with the same name for the old one.
    """
    old = _uids(server)
    server.kubectl("delete", "pods", selector(server.naming.labels()), "--wait=false")
    for _ in poll(_TIMEOUT_SECONDS):
        if not (old := old & _uids(server)):
            return
    raise OperationError(f"{len(old)} pods have not ended after {_TIMEOUT_SECONDS} s: look at their nodes")


def _uids(server: Server) -> set[str]:
    uids = "--output=jsonpath={.items[*].metadata.uid}"
    return {*server.kubectl("get", "pods", selector(server.naming.labels()), uids).split()}
