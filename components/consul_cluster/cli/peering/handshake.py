"""The handshake of two peers, and its end: https://developer.hashicorp.com/consul/api-docs/peering."""

import time
from collections.abc import Callable, Mapping
from functools import partial
from typing import Any

from consul_cluster.basics.identity import MARK
from consul_cluster.basics.polling import poll
from consul_cluster.cli.peering.sides import Side
from consul_cluster.cli.status.answers import peerings_of
from consul_cluster.cli.status.peer_states import ACTIVE, ENDED, dials, peer_states
from consul_cluster.cli.terminal import OperationError
from consul_cluster.resources.consul.agent_config import GRPC_TLS_PORT

# A side accepts no second connection of its peer, and notices within 2 minutes that the first one is dead.
_TIMEOUT_SECONDS = 180

# The first attempt may fail during an election, or while the other side deletes the peering.
_ATTEMPTS = 3


def shake_hands(first: Side, second: Side) -> None:
    """Give two sides a new secret, and wait until each has heard from the other.

    A peering is deleted first, with what it has imported, only if it has ended, or is broken and has the other
    direction. Raises OperationError.
    """
    acceptor, dialer = _roles(first, second)
    hosts = _hosts(acceptor)
    for attempt in range(1, _ATTEMPTS + 1):
        print(f"Stack {dialer.stack} dials, and stack {acceptor.stack} accepts", flush=True)
        try:
            _exchange_secret(acceptor, dialer, hosts)
            looks = [(side, side.peering()) for side in (acceptor, dialer)]
        except OperationError as error:
            if "within the same cluster" in str(error):
                raise OperationError(
                    f"Stacks {first.stack} and {second.stack} cannot be peers: one has restored a snapshot of the "
                    "other, so Consul takes them for one cluster. See docs/how-to/addons/peering.md, Limits"
                ) from None
            if attempt == _ATTEMPTS:
                raise OperationError(f"{error}\n{_what_to_check(acceptor, dialer, hosts)}") from None
            time.sleep(2)
            continue
        for side, before in looks:
            _wait(side, f"hear from {side.peer}", partial(_has_heard, before))
        return


def end(side: Side) -> bool:
    """Delete a side's peering, with all that it has imported; return whether it had one. Raises OperationError."""
    if not side.peering():
        return False
    side.server.call(f"peering/{side.peer}", "DELETE")
    _wait(side, f"forget {side.peer}", lambda now: not now)
    return True


def _has_heard(before: Mapping[str, Any], now: Mapping[str, Any]) -> bool:
    """Return whether a peering has heard from the peer between two looks. Its state alone does not tell. Pure."""
    # An error counts as something received, but ends the state ACTIVE.
    time_of = "LastReceive" if now.get("State") == ACTIVE else "LastHeartbeat"
    first, second = (each.get("StreamStatus", {}).get(time_of) for each in (before, now))
    return second not in (None, first)


def _roles(first: Side, second: Side) -> tuple[Side, Side]:
    """Return the side that accepts and the side that dials. They do not depend on the order of the stacks."""
    if _is_connected(first) and _is_connected(second):
        return (second, first) if dials(first.peering()) else (first, second)

    def unfit(side: Side) -> tuple[bool, str, str, list[str]]:
        # Another Kubernetes reaches load balancers; the same one needs none.
        balanced, apart = side.cluster.settings.get("serverAddresses"), side.cluster.peers[side.peer]["addresses"]
        name, certificates = side.stack.rpartition("/")[2], sorted(side.cluster.ca_certificates.values())
        return bool(balanced) != bool(apart), name, side.cluster.naming.namespace, certificates

    return (first, second) if unfit(first) <= unfit(second) else (second, first)


def _is_connected(side: Side) -> bool:
    states = {each.name: each.state for each in peer_states(side.cluster, peerings_of(side.server))}
    if states[side.peer] == "unknown":
        raise OperationError(f"No leader of stack {side.stack} answers: run consul-cluster status {side.stack}")
    return states[side.peer] == "connected"


def _exchange_secret(acceptor: Side, dialer: Side, hosts: list[str]) -> None:
    for side in (acceptor, dialer):
        if (peering := side.peering()) and (peering["State"] in ENDED or dials(peering) != (side is dialer)):
            end(side)
    request = {"PeerName": acceptor.peer, "Meta": MARK, "ServerExternalAddresses": _fixed_addresses(hosts)}
    token = acceptor.server.post_secret("peering/token", request)["PeeringToken"]
    dialer.server.post_secret("peering/establish", {"PeerName": dialer.peer, "Meta": MARK, "PeeringToken": token})


def _hosts(side: Side) -> list[str]:
    """Return the addresses that a side's servers advertise; those of IPv6 are in brackets."""
    return [each["Address"].rpartition(":")[0] for each in side.server.call("operator/raft/configuration")["Servers"]]


def _fixed_addresses(hosts: list[str]) -> list[str]:
    """Return the addresses that the dialer must keep. With none, Consul tells it whenever the servers change.

    It does so without the brackets of IPv6: subscribeServerAddrs in Consul's subscription_manager.go.
    """
    return [f"{host}:{GRPC_TLS_PORT}" for host in hosts if ":" in host]


def _what_to_check(acceptor: Side, dialer: Side, hosts: list[str]) -> str:
    text = f"The servers of stack {dialer.stack} must reach port {GRPC_TLS_PORT} of {', '.join(hosts)}. "
    if dialer.cluster.peers[dialer.peer]["namespace"]:
        return f"{text}Check that both stacks are in one Kubernetes, and that pulumi up has succeeded for both"
    if not acceptor.cluster.settings.get("serverAddresses"):
        return f"{text}These are addresses of Services, which another Kubernetes rarely reaches: set serverAddresses"
    return (
        f"{text}Check the route, that peers.{dialer.peer}.addresses of stack {dialer.stack} covers them, and that "
        f"peers.{acceptor.peer}.addresses of stack {acceptor.stack} covers the addresses that the traffic comes from"
    )


def _wait(side: Side, what: str, condition: Callable[[Mapping[str, Any]], bool]) -> None:
    print(f"Waiting at most {_TIMEOUT_SECONDS} s for stack {side.stack} to {what}", flush=True)
    last = ""
    for _ in poll(_TIMEOUT_SECONDS):
        try:
            peering = side.peering()
            if condition(peering):
                return
            last = f"The peering is {peering.get('State', 'gone')}"
        except OperationError as error:
            last = str(error)
    raise OperationError(
        f"Stack {side.stack} did not {what} within {_TIMEOUT_SECONDS} s. {last}. Look for `peering` in the "
        "logs of the leaders, and run the command again"
    )
