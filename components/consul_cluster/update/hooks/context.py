"""What the hooks of one update share."""

import asyncio
from collections.abc import Sequence
from dataclasses import dataclass, field

import pulumi
from pulumi_kubernetes.core.v1 import PersistentVolume

from consul_cluster.resources.jobs.preflight import Preflight
from consul_cluster.update.plan import Plan


@dataclass
class Context:
    """The plan, and what the phases have declared. A phase sets each field before the engine can call its hook."""

    plan: Plan
    opts: pulumi.ResourceOptions
    """The options of a child of the component, which lead to its provider."""
    expansions: Sequence[pulumi.Output[bool | None]] = ()
    """Whether the StorageClass lets its volumes grow, if this update enlarges them."""
    volumes: Sequence[PersistentVolume] = ()
    """The volumes of the declared servers."""
    preflight: Preflight = field(init=False, repr=False)
    confirmations: Sequence[pulumi.Output[bool]] = field(init=False, repr=False)
    """Whether the health check and the servers are part of this update."""

    checked: bool = False
    """Whether the pre-flight check has run in this update."""
    reports: asyncio.Task[None] | None = None
    tasks: list[asyncio.Task[None]] = field(default_factory=list[asyncio.Task[None]])
    """The event loop keeps only weak references to tasks."""
