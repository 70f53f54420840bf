"""Make a restored cluster dial its peers again: docs/adr/0042-peering.md."""

import time
from contextlib import suppress
from datetime import datetime

from consul_cluster.jobs.peer_watch import HEARTBEAT_SECONDS
from consul_cluster.operations.recorded_clusters import RecordedCluster
from consul_cluster.operations.server import Server
from consul_cluster.operations.status.answers import peerings_of
from consul_cluster.operations.status.peer_states import MEND, dials, peer_states
from consul_cluster.operations.terminal import OperationError

# Kubernetes waits 40 s before it restarts a container for the fourth time.
_RESTART_SECONDS = 75


def dial_again(server: Server, cluster: RecordedCluster) -> None:
    """Wait for news of each peer that the cluster dials. Without news, restart the leader; if that fails too, warn."""
    if not cluster.peers or not (peerings := peerings_of(server)):
        return
    silent = {each["Name"] for each in peerings.listed if dials(each)} & {*cluster.peers}
    if silent := _wait_for_news(server, cluster, silent, peerings.now, HEARTBEAT_SECONDS):
        print("Restarting the leader, so that it dials again", flush=True)
        with suppress(OperationError):
            server.leader().run("kill 1")
    for name in sorted(_wait_for_news(server, cluster, silent, peerings.now, _RESTART_SECONDS)):
        print(f"warning: the peer {name} is silent. If it runs and the network is open, run {MEND}")


def _wait_for_news(server: Server, cluster: RecordedCluster, peers: set[str], since: datetime, limit: int) -> set[str]:
    """Return those of `peers` that the cluster has not heard after `since`, within `limit` seconds."""
    deadline = time.monotonic() + limit
    if peers:
        print(f"Waiting at most {limit} s to hear from {', '.join(sorted(peers))}", flush=True)
    while peers and time.monotonic() < deadline:
        time.sleep(1)
        states = peer_states(cluster, peerings_of(server))
        peers = peers - {each.name for each in states if each.last_heard and each.last_heard > since}
    return peers
