"""What the steps of an update hand on: `observe` returns the facts, and `decide` the plan."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from enum import Enum, auto
from typing import Any

import pulumi

from consul_cluster.basics.kubectl import KubectlError, Object
from consul_cluster.basics.naming import Naming
from consul_cluster.engine.stack import State
from consul_cluster.resources.contribution import Contribution, Question
from consul_cluster.resources.kubernetes.platform import Platform
from consul_cluster.resources.trust.given_ca import GivenCa
from consul_cluster.settings import CoreSettings
from consul_cluster.state.record import Accessors
from consul_cluster.state.update import Update
from consul_cluster.update.live.findings import Move


class Found(Enum):
    """What Kubernetes has in the cluster's place."""

    OWN = auto()
    OTHER = auto()
    NOTHING = auto()


@dataclass(frozen=True)
class Facts:
    """What `decide` needs. `update` and `added` follow from the state and the settings, and say what to ask."""

    naming: Naming
    state: State
    """The cluster's part of the stack's state."""
    update: Update
    added: Contribution
    now: datetime
    opts: pulumi.ResourceOptions = field(default_factory=pulumi.ResourceOptions)
    """The options of the component."""
    connected: bool = True
    """False under mocks, and in a preview that has no cluster."""
    renders: bool = False
    """Whether the provider only writes files."""
    project_warnings: Sequence[str] = ()
    project_notes: Sequence[str] = ()
    platform: Platform = field(default_factory=Platform)
    objects: Sequence[Object] = ()
    """The workloads, Jobs, Services, ConfigMaps, claims, volumes and server pods of a healthy cluster, if known."""
    found: Found | None = None
    """Whose cluster the provider's Kubernetes has; None if that is unknown, or if no update has deployed keys yet."""
    lock_obstacle: str | KubectlError = ""
    """Why Kubernetes would refuse the lock, or was not asked; empty if it would not, or if none is to be added."""
    previews: bool = False
    local_images: Mapping[str, str] = field(default_factory=dict[str, str])
    """The images of the local Kubernetes that take the place of defaults, by the setting's name."""
    interrupted: Mapping[str, Object] = field(default_factory=dict[str, Object])
    """The workloads that an interrupted update has changed, by URN. `state` has them too."""
    answers: Mapping[Question, Any] = field(default_factory=dict[Question, Any], repr=False)
    """The answer to each question, or a KubectlError."""


@dataclass(frozen=True)
class Plan:
    """What an update declares. `settings` include the chosen volumes, and lack an Ingress that cannot work."""

    naming: Naming
    settings: CoreSettings
    update: Update
    added: Contribution
    given_cas: Mapping[int, GivenCa]
    last_outputs: Mapping[str, Any]
    accessors: Accessors
    """What the state and Kubernetes know of the tokens of earlier updates."""
    local_images: Mapping[str, str]
    moves: Sequence[Move]
    interrupted: Mapping[str, Object]
    """The live objects of the workloads that an interrupted update has changed, by URN."""
    reapplied: Mapping[str, str]
    """The value of REAPPLIED_ANNOTATION, by the name of each workload that has it."""
    has_stuck_servers: bool
    depends: bool
    """Whether the component depends on other resources, which may change Kubernetes before it."""
    locks: bool
    """Whether the update locks the cluster."""
    on_gke: bool
    """Whether the web UI's route needs a health check for GKE's load balancer."""
    warnings: Sequence[str] = ()
    notes: Sequence[str] = ()
