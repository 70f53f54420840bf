"""This update of a cluster: what the stack's state says about it. update/this_update.py computes it. Pure."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from consul_cluster.state.record import (
    Mark,
    Record,
)

ADOPTS = "CONSUL_CLUSTER_ADOPTS"
"""The environment variable that `consul-cluster adopt` sets: the cluster runs, although the state does not have it."""


@dataclass(frozen=True)
class Update:
    """An update of a cluster. The state has what earlier updates have declared, and what a health check confirmed."""

    last: Record = field(default_factory=Record, compare=False)
    prepares: bool = False
    """Whether running servers first create the tokens that agents get, or answer add-ons before an upgrade."""
    attempt: int = 1
    """The number of the attempt to create the cluster. One that was never healthy starts over with other settings."""
    servers_so_far: int = 0
    """How many servers, declared or removed, have a claim after this update."""
    storage_class: str = field(default="", compare=False)
    """The StorageClass of the last update, also if Kubernetes has assigned it."""
    types: frozenset[str] = frozenset()
    """The types of the cluster's resources, such as `kubernetes:core/v1:Service`."""
    protects_keys: bool = False
    """Whether Pulumi must not delete or replace the keys in use: in production, and with the option `protect`."""
    record: Mapping[str, Any] = field(default_factory=dict[str, Any])
    """What the next update needs to know, except fingerprints and accessor IDs, which are outputs."""
    interruptions: int = 0
    """A number whose change runs the pre-flight check again."""
    generations: Mapping[str, list[int]] = field(default_factory=dict[str, list[int]])
    """The generations of keys that every agent has, by setting, the one in use first; at first, those declared."""
    enlarged_class: str = ""
    """The StorageClass whose volumes become larger, if the program can ask Kubernetes whether they may."""
    addresses: Mapping[str, str] = field(default_factory=dict[str, str])
    """The addresses that the last update told the agents to advertise, by the agent's name."""
    load_balanced: Mapping[str, str] = field(default_factory=dict[str, str])
    """The addresses of load balancers that servers may advertise, by the server's name."""
    servers_uid: str = ""
    """The UID of the servers' StatefulSet, by which a call of kubectl recognizes the stack's Kubernetes cluster."""
    running_servers: int = 0
    """The number of servers in that StatefulSet."""
    outdated_servers: bool = field(default=False, compare=False)
    """Whether any update restarts the servers of that StatefulSet."""
    lost_dns: bool = field(default=False, compare=False)
    """Whether a refresh has found the DNS Service of a healthy cluster deleted."""
    has_namespace: bool = False
    """Whether an earlier update has created the namespace."""
    filled_secrets: bool = False
    """Whether the state has a patch that gives agents their certificates."""
    secrets: frozenset[str] = frozenset()
    """The names of the Secrets for certificates that the state has."""
    adopts: bool = False
    """Whether `consul-cluster adopt` takes over a running cluster."""

    @property
    def healthy(self) -> bool:
        """Return whether the health check has ever succeeded."""
        return self.last.mark is not None

    @property
    def confirmed(self) -> Mark:
        """Return what the last successful health check confirmed of every agent."""
        return self.last.mark or Mark(self.generations)

    @property
    def starts_over(self) -> bool:
        """Return whether this update may replace the servers and their volumes: no earlier attempt was ever healthy."""
        return self.attempt > 1 and not self.healthy

    @property
    def protects_data(self) -> bool:
        """Return whether Pulumi must not delete or replace the servers, their volumes and their namespace."""
        return self.protects_keys and not self.starts_over

    @property
    def creates(self) -> bool:
        """Return whether the cluster does not exist yet, so that it can have only values for a new cluster."""
        return not self.healthy and not self.adopts

    @property
    def new_volumes(self) -> range:
        """Return the ordinals of the servers that still need a volume."""
        return range(0 if self.creates else self.last.servers_so_far, 0 if self.adopts else self.servers_so_far)

    @property
    def environment(self) -> dict[str, str]:
        """Return environment variables with which Jobs run again, and clients restart, when the cluster starts over."""
        return {"ATTEMPT": str(self.attempt)} if self.attempt > 1 else {}
