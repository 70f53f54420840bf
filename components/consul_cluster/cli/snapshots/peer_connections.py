"""Give a restored cluster new connections to its peers: docs/adr/0042-peering.md."""

from contextlib import suppress
from datetime import datetime

from consul_cluster.addons.peering.names import HEARTBEAT_SECONDS
from consul_cluster.basics.polling import poll
from consul_cluster.cli.recorded_clusters import RecordedCluster
from consul_cluster.cli.server import RESTART, Server
from consul_cluster.cli.status.answers import peerings_of
from consul_cluster.cli.status.peer_states import ENDED, peer_states
from consul_cluster.cli.terminal import OperationError

# After a restore, autopilot can take a healthy server for unhealthy for some seconds.
_HEALTHY_SECONDS = 30

# Kubernetes may delay the restart by 40 s, if it is the container's fourth. A dialer waits up to 64 s between attempts.
_RETURN_SECONDS = 40 + 64 + HEARTBEAT_SECONDS


def connect_again(server: Server, cluster: RecordedCluster, *, restarted: bool = False) -> None:
    """Restart the leader if one of `peers` has a peering, and wait for a message from each. Warn if that fails.

    `restarted` says that the leader has already restarted after the restore.
    """
    names = {*cluster.peers}
    peerings = peerings_of(server) if names else None
    if peerings:
        names &= {each["Name"] for each in peerings.listed if each["State"] not in ENDED}
    if not names:
        return
    if not peerings or not (restarted or _restart_leader(server)):
        print(
            "warning: the leader was not restarted, so peers may stay silent, or keep instances that the restore has "
            "removed. When consul-cluster status finds all servers healthy, delete the leader's pod"
        )
        return
    for name in sorted(_still_silent(server, cluster, names, peerings.now)):
        print(f"warning: the peer {name} was not heard after the restore. Run consul-cluster status")


def _restart_leader(server: Server) -> bool:
    """Restart the leader when all servers are healthy, and return whether it was restarted."""
    try:
        if not any(server.call("operator/autopilot/state")["Healthy"] for _ in poll(_HEALTHY_SECONDS)):
            return False
        print("Restarting the leader, so that the peers connect again", flush=True)
        (leader := server.leader()).run(RESTART)
    except OperationError:
        return False
    # The end of the container fails this call. Until then, a message could come over an old connection.
    with suppress(OperationError):
        leader.run("sleep 60")
    return True


def _still_silent(server: Server, cluster: RecordedCluster, peers: set[str], since: datetime) -> set[str]:
    """Wait for a message after `since` from each of `peers`, and return those that stay silent."""
    print(f"Waiting at most {_RETURN_SECONDS} s to hear from {', '.join(sorted(peers))}", flush=True)
    for _ in poll(_RETURN_SECONDS):
        states = peer_states(cluster, peerings_of(server))
        peers = peers - {each.name for each in states if each.last_heard and each.last_heard > since}
        if not peers:
            break
    return peers
