"""Give the Envoys of a restored cluster the restored data.

A server sends them only data with a higher index than the last (serverLocalNotifyRoutine in Consul's
agent/consul/watch/server_local.go), and keeps the certificates of a CA that the snapshot has replaced.
"""

from consul_cluster.basics.identity import SERVER, selector
from consul_cluster.basics.polling import poll
from consul_cluster.cli.recorded_clusters import RecordedCluster
from consul_cluster.cli.server import Server
from consul_cluster.cli.terminal import OperationError
from consul_cluster.resources.kubernetes.pod_state import READY, pod_state

_READY_SECONDS = 180


def renew_streams(server: Server, cluster: RecordedCluster) -> bool:
    """Restart the servers one at a time, if there is a mesh. Return whether they restarted, and warn on failure."""
    if not cluster.settings.get("meshNamespaces"):
        return False
    pods = cluster.server_pods
    try:
        for number, pod in enumerate(pods, 1):
            print(f"Restarting server {number} of {len(pods)} for the mesh, when all are ready: {pod}", flush=True)
            _wait_for_servers(server, len(pods))
            server.kubectl("delete", "pod", pod)
        _wait_for_servers(server, len(pods))
    except OperationError as error:
        print(
            "warning: Envoys may still use the data from before the restore. When consul-cluster status finds all "
            f"servers healthy, delete their pods one at a time. {error}"
        )
        return False
    return True


def _wait_for_servers(server: Server, count: int) -> None:
    servers = selector(server.naming.labels(SERVER))
    if not any([*map(pod_state, server.objects("pods", servers))] == [READY] * count for _ in poll(_READY_SECONDS)):
        raise OperationError(f"After {_READY_SECONDS} s, a server is not ready")
