"""Make a restored cluster dial its peers again: docs/adr/0042-peering.md."""

import time
from contextlib import suppress
from datetime import datetime

from consul_cluster.jobs.peer_watch import HEARTBEAT_SECONDS
from consul_cluster.operations.recorded_clusters import RecordedCluster
from consul_cluster.operations.server import Server
from consul_cluster.operations.status.answers import peerings_of
from consul_cluster.operations.status.peer_states import ENDED, dials, peer_states
from consul_cluster.operations.terminal import OperationError

# Kubernetes may delay the restart by 40 s, if it is the container's fourth.
_RESTART_SECONDS = 40 + HEARTBEAT_SECONDS


def dial_again(server: Server, cluster: RecordedCluster) -> None:
    """Wait for a message from each dialed peer. If one stays silent, restart the leader; if that is no help, warn."""
    if not cluster.peers:
        return
    silent = {*cluster.peers}
    if peerings := peerings_of(server):
        silent &= {each["Name"] for each in peerings.listed if dials(each) and each["State"] not in ENDED}
        silent = _still_silent(server, cluster, silent, peerings.now, HEARTBEAT_SECONDS)
        if silent and _restart_leader(server):
            silent = _still_silent(server, cluster, silent, peerings.now, _RESTART_SECONDS)
    for name in sorted(silent):
        print(f"warning: the peer {name} was not heard after the restore. Run consul-cluster status")


def _restart_leader(server: Server) -> bool:
    """Restart the leader if all servers are healthy, and return whether it was restarted."""
    with suppress(OperationError):
        if server.call("operator/autopilot/state")["Healthy"]:
            print("Restarting the leader, so that it dials again", flush=True)
            server.leader().run("kill 1")
            return True
    return False


def _still_silent(server: Server, cluster: RecordedCluster, peers: set[str], since: datetime, seconds: int) -> set[str]:
    """Return those of `peers` that the cluster has not heard after `since`. Wait for them for at most `seconds`."""
    deadline = time.monotonic() + seconds
    if peers:
        print(f"Waiting at most {seconds} s to hear from {', '.join(sorted(peers))}", flush=True)
    while peers and time.monotonic() < deadline:
        time.sleep(1)
        states = peer_states(cluster, peerings_of(server))
        peers = peers - {each.name for each in states if each.last_heard and each.last_heard > since}
    return peers
