"""Restore a snapshot in the cluster from which it was taken, or in a cluster with other agents, keys and tokens."""

from collections.abc import Callable, Iterator, Sequence, Set
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

from consul_cluster.basics.identity import AGENT, CLIENT, selector
from consul_cluster.basics.image_references import tag_version
from consul_cluster.basics.polling import poll
from consul_cluster.cli.recorded_clusters import RecordedCluster
from consul_cluster.cli.server import RESTART, Server
from consul_cluster.cli.snapshots.own_tokens import own_tokens
from consul_cluster.cli.snapshots.registrations import Registration, foreign_nodes
from consul_cluster.cli.snapshots.save import open_file, save
from consul_cluster.cli.terminal import OperationError

_RESTORE = """
file=$(mktemp)
trap 'rm "$file"' EXIT
cat >"$file"
consul snapshot restore "$file"
"""

# https://github.com/hashicorp/consul/pull/24139
_WITHOUT_DEADLOCK = (2, 1, 1)

# 28 is curl's exit code for a time-out.
_HANGS = 'curl --silent --max-time 20 --output /dev/null "$1" || [ $? != 28 ] || echo hangs'

# Agents compare the catalog with their own services about once a minute,
# https://developer.hashicorp.com/consul/docs/concept/consistency#periodic-synchronization
_TIMEOUT_SECONDS = 300
_POLL_SECONDS = 5

# https://pkg.go.dev/github.com/hashicorp/serf/serf#MemberStatus
_ALIVE = 1


def restore(
    server: Server, cluster: RecordedCluster, file: Path, registrations: Sequence[Registration], backup: Path
) -> None:
    """Replace all data of a cluster with the snapshot `file`; first save the current data in the file `backup`.

    Call this only after `temporary_server` has restored the file: one that Consul cannot read would crash the leader.
    `registrations` are those in the file.

    A snapshot also contains the agents and tokens of the cluster from which it was taken. If that is another cluster,
    remove its agents and tokens, and register the agents and tokens of this cluster again.
    """
    with own_tokens(server, cluster) as create_tokens:
        save(server, backup)
        try:
            with open_file(file) as stream:
                server.run(_RESTORE, stdin=stream)
            print("Restored the data. Registering the agents and tokens of this cluster", flush=True)
            _register_own(server, registrations, create_tokens)
        except (OperationError, KeyboardInterrupt) as error:
            incomplete = (
                f"The restore of {file} is not complete, and tokens and agents of this cluster may be missing: restore "
                f"the file again with consul-cluster restore. {error}"
            )
            raise OperationError("\n".join([*_deadlocks(server, cluster), incomplete])) from None
    if deadlocks := list(_deadlocks(server, cluster)):
        raise OperationError("\n".join([f"{file} is restored, but not on every server", *deadlocks]))


def _deadlocks(server: Server, cluster: RecordedCluster) -> Iterator[str]:
    """Yield a message for each server that the restore has deadlocked (resources/agents/README.md)."""
    if tag_version(cluster.confirmed.image) >= _WITHOUT_DEADLOCK:
        return
    for pod in cluster.server_pods:
        # A server that does not run gets the data when it starts.
        with suppress(OperationError):
            if replace(server, pod=pod).run(_HANGS, server.url("health/service/consul?stale")):
                restart = f"kubectl -n {server.naming.namespace} delete pod {pod} --grace-period=10"
                yield f"{pod} hangs when it reads its own data. Restart it: {restart}"


def _register_own(server: Server, registrations: Sequence[Registration], create_tokens: Callable[[], None]) -> None:
    """Remove the nodes and tokens of another cluster, and wait until the agents of this cluster are registered.

    The snapshot also replaces autopilot's configuration. Set `min_quorum` back to the number of servers: the pre-flight
    check reads the number from it.
    """
    server.run('consul operator autopilot set-config -min-quorum="$1"', str(_declared_servers(server)))
    members = server.call("agent/members")
    foreign = foreign_nodes(members, registrations)
    for node in server.call("catalog/nodes"):
        if (node["Node"], node["ID"]) in foreign:
            server.call("catalog/deregister", "PUT", {"Node": node["Node"]})
    create_tokens()
    alive = {member["Name"] for member in members if member["Status"] == _ALIVE}
    _restart_clients(server, alive)
    _wait_for_agents(server, alive)


def _declared_servers(server: Server) -> int:
    return int(server.kubectl("get", "statefulset", server.naming.name, "--output=jsonpath={.spec.replicas}"))


def _restart_clients(server: Server, alive: Set[str]) -> None:
    """Restart the agents of the clients that are alive, one at a time. Their pods stay, with their data.

    Each client has a certificate of Consul's own CA, which the snapshot may replace. It would get a new one only after
    minutes, and a server that restarts before that would not accept it.
    """
    pods = [pod for pod in _client_containers(server) if pod in alive]
    late: list[str] = []
    for number, pod in enumerate(pods, 1):
        print(f"Restarting client {number} of {len(pods)}: {pod}", flush=True)
        if not _restart(server, pod):
            late.append(pod)
    if late:
        names = ", ".join(late)
        raise OperationError(f"{_TIMEOUT_SECONDS} s after their restart, these clients are not ready: {names}")


def _restart(server: Server, pod: str) -> bool:
    """Restart a client's agent, and wait until it or its successor is ready. Return False at the time limit."""
    before = _client_containers(server)
    old = before.get(pod, {}).get("containerID")
    # A pod that was deleted meanwhile needs no restart.
    with suppress(OperationError):
        replace(server, pod=pod).run(RESTART)
    for _ in poll(_TIMEOUT_SECONDS):
        # A DaemonSet gives the successor of a deleted pod another name.
        awaited = [status for name, status in _client_containers(server).items() if name == pod or name not in before]
        if all(status.get("ready") and status["containerID"] != old for status in awaited):
            return True
    return False


def _client_containers(server: Server) -> dict[str, dict[str, Any]]:
    """Return the status of each client's container, by the name of its pod. It is empty if the pod has no node."""
    found: dict[str, dict[str, Any]] = {}
    for pod in server.objects("pods", selector(server.naming.labels(CLIENT))):
        statuses = {status["name"]: status for status in pod["status"].get("containerStatuses", [])}
        found[pod["metadata"]["name"]] = statuses.get(AGENT, {})
    return found


def _wait_for_agents(server: Server, wanted: set[str]) -> None:
    names = ""
    for _ in poll(_TIMEOUT_SECONDS, _POLL_SECONDS):
        if not (missing := wanted - {node["Node"] for node in server.call("catalog/nodes")}):
            return
        names = ", ".join(sorted(missing))
        print(f"Waiting for {len(missing)} of {len(wanted)} agents to register: {names}")
    raise OperationError(
        f"After {_TIMEOUT_SECONDS} s these agents are not in the catalog: {names}. Read the logs of their pods"
    )
