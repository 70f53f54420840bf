"""The two sides of a peering: their servers, and the name that each has for the other."""

from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property
from typing import Any

from consul_cluster.cli.recorded_clusters import RecordedCluster, cluster_of
from consul_cluster.cli.server import Server, in_words, server_of
from consul_cluster.cli.terminal import OperationError


@dataclass(frozen=True)
class Place:
    """What the command line says about one side. `name` is its name in the other side's `peers`, if it is given."""

    stack: str
    context: str | None = None
    name: str | None = None
    component: str | None = None
    namespace: str | None = None

    @cached_property
    def cluster(self) -> RecordedCluster:
        """Return the cluster in the stack's state. Raises OperationError."""
        return cluster_of(self.stack, self.component, self.namespace)

    @property
    def usual_name(self) -> str:
        """Return the given name, or else that of the stack without its organization and project."""
        return self.name or self.stack.rpartition("/")[2]


@dataclass(frozen=True)
class Side:
    """A running cluster, and the name that it has for its peer."""

    stack: str
    cluster: RecordedCluster
    server: Server
    peer: str

    def peering(self) -> Mapping[str, Any]:
        """Return what Consul says about the peering; empty if there is none."""
        peerings: dict[str, dict[str, Any]] = {each["Name"]: each for each in self.server.call("peerings") or ()}
        return peerings.get(self.peer, {})


def peer_name(here: Place, other: Place) -> str:
    """Return the key in one side's `peers` that means the other. Raises OperationError if none does for certain."""
    peers, namespace = here.cluster.peers, other.cluster.naming.namespace
    name = other.usual_name
    if name not in peers:
        near = next((key for key, peer in peers.items() if peer["namespace"] == namespace), None)
        if near is None or other.name:
            raise OperationError(no_entry(here, other))
        # In another Kubernetes, the same namespace has another cluster.
        if not _runs_in(other, here.context):
            raise OperationError(
                f"No server of stack {other.stack} answers in {in_words(here.context)}, where stack {here.stack} has "
                f"its peer {near}: run consul-cluster status {other.stack}. If that stack is in another Kubernetes, "
                "pass its name in --names"
            )
        name = near
    if peers[name]["namespace"] not in ("", namespace):
        raise OperationError(
            f"The setting peers.{name}.namespace of stack {here.stack} is {peers[name]['namespace']}, but stack "
            f"{other.stack} has the namespace {namespace}: correct it, and run pulumi up --stack {here.stack}"
        )
    return name


def no_entry(here: Place, other: Place) -> str:
    """Return what to do if the usual name of the other side is no key in one side's `peers`."""
    peers, remedy = here.cluster.peers, f"add the entry, and run pulumi up --stack {here.stack}"
    if other.name and here.name in peers:
        remedy = "swap the two values of --names"
    elif names := ", ".join(peers):
        choose = f"if one of {names} means stack {other.stack}, pass it in --names, in the order of the stacks"
        remedy = choose if other.name else f"{choose}; otherwise {remedy}"
    return f"The setting peers of stack {here.stack} has no entry {other.usual_name}: {remedy}"


def side(here: Place, other: Place, peer: str) -> Side:
    """Return a side whose server answers in its context. Raises OperationError."""
    cluster = here.cluster
    try:
        return Side(here.stack, cluster, server_of(here.stack, cluster, here.context), peer)
    except OperationError as error:
        if here.context != other.context and _runs_in(here, other.context):
            raise OperationError(
                f"Stack {here.stack} is in {in_words(other.context)}, not in {in_words(here.context)}: correct "
                "--contexts, which has the order of the stacks"
            ) from None
        raise OperationError(f"{error}\nIf the stack is in another context, name both in --contexts") from None


def _runs_in(place: Place, context: str | None) -> bool:
    with suppress(OperationError):
        return bool(server_of(place.stack, place.cluster, context))
    return False
