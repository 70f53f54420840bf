"""The state of a cluster's peers, and what to do about those that do not work. Pure."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Any

from consul_cluster.addons.peering.names import HEARTBEAT_SECONDS
from consul_cluster.cli.recorded_clusters import RecordedCluster
from consul_cluster.cli.status.json_model import JsonModel

ACTIVE = "ACTIVE"

ENDED = ("TERMINATED", "DELETING")
"""Consul's states of a peering that takes no new secret."""

_REPAIR = "consul-cluster peer with the names of both stacks"


@dataclass(frozen=True)
class Peerings:
    """Consul's answer for its peerings, and the time of the server: that of this machine may differ."""

    listed: Sequence[Mapping[str, Any]]
    now: datetime


class PeerStatus(JsonModel):
    """An entry of the setting `peers`."""

    name: str
    state: str
    """connected; silent; ended, if the peer has ended the peering; missing, without a handshake; or unknown."""
    last_heard: datetime | None
    """None if the leader has not heard from the peer: only the leader remembers."""
    imports: Sequence[str]
    """The services that the peer exported when it was last heard."""


def dials(peering: Mapping[str, Any]) -> bool:
    """Return whether this side opens the connection of a peering."""
    return bool(peering.get("PeerServerAddresses"))


def peer_states(cluster: RecordedCluster, peerings: Peerings | None) -> Iterator[PeerStatus]:
    """Yield the declared peers. `peerings` is None if no server has answered."""
    for name in cluster.peers:
        found = next((each for each in peerings.listed if each["Name"] == name), None) if peerings else None
        if not peerings or not found:
            yield PeerStatus(name=name, state="missing" if peerings else "unknown", last_heard=None, imports=())
            continue
        stream, active = found["StreamStatus"], found["State"] == ACTIVE
        # Consul also counts the error that ends a connection as something received.
        times = (stream["LastHeartbeat"], stream["LastReceive"] if active else None)
        heard = max((datetime.fromisoformat(time) for time in times if time), default=None)
        # Go writes the year 1 for no time.
        heard = heard if heard and heard.year > 1 else None
        # A dead connection is ACTIVE for a while, and a working one can be FAILING: docs/adr/0042-peering.md.
        connected = peerings.now - heard < timedelta(seconds=HEARTBEAT_SECONDS) if heard else active
        state = "connected" if connected else "silent"
        state = "ended" if found["State"] in ENDED else state
        yield PeerStatus(name=name, state=state, last_heard=heard, imports=sorted(stream["ImportedServices"] or ()))


def peer_problems(cluster: RecordedCluster, peers: Sequence[PeerStatus]) -> Iterator[str]:
    """Yield what is wrong with each peer, and what to do."""
    seconds = int(cluster.settings.get("peerSilenceSeconds", 0))
    instances = f"become critical {seconds} s after its connection ends" if seconds else "keep their last status"
    for peer in peers:
        if peer.state == "missing":
            yield f"There is no peering with {peer.name}: run {_REPAIR}, or remove it from the setting peers"
        elif peer.state == "ended":
            yield f"The peer {peer.name} has ended the peering: run {_REPAIR}, or remove it from the setting peers"
        elif peer.state == "silent":
            yield (
                f"The peer {peer.name} is silent, {_heard(peer)}. Its instances here {instances}. If it runs and the "
                f"network is open, run {_REPAIR}; if it is lost permanently, remove it from the setting peers"
            )
        elif peer.state == "connected":
            for service, names in cluster.settings.get("failover", {}).items():
                if peer.name in names and service not in peer.imports:
                    yield f"{service} cannot fail over to {peer.name}: that peer must run it, and have it in exports"


def as_line(peer: PeerStatus) -> str:
    """Return a peer's line in the summary."""
    details = f", {_heard(peer)}" if peer.state in ("connected", "silent") else ""
    imports = f"; imported: {', '.join(peer.imports)}" if peer.imports else ""
    return f"Peer      {peer.name} is {peer.state}{details}{imports}"


def _heard(peer: PeerStatus) -> str:
    return f"last heard {peer.last_heard:%F %T} UTC" if peer.last_heard else "no heartbeat has reached this leader"
