"""How an agent stays below its memory limit, and when it needs a higher one: docs/reference/capacity.md. Pure."""

from collections.abc import Mapping
from typing import Any

from consul_cluster.settings import Resources, quantity

NEED_METRICS = ("go_memstats_next_gc_bytes", "go_memstats_stack_inuse_bytes")
"""The metrics whose sum is an agent's need: about twice its data, which is what Go uses if there is no limit.

https://go.dev/doc/gc-guide#GOGC
"""

HIGH_NEED_PERCENT = 75
"""The need, as a share of the limit, at which a client has too little room to take over from another."""

# Go collects garbage more often to stay below this. The rest is for the program's own pages, and for the pod's scripts.
_GO_PERCENT = 90


def limit_bytes(resources: Resources) -> int | None:
    """Return the memory limit; None without one."""
    return int(quantity(resources.limits.memory)) if resources.limits.memory else None


def with_memory(resources: Resources, least: str) -> Resources:
    """Return the resources with a memory limit of at least this amount, or without one."""
    limit = limit_bytes(resources)
    if limit is None or limit >= quantity(least):
        return resources
    return resources.model_copy(update={"limits": resources.limits.model_copy(update={"memory": least})})


def go_environment(resources: Resources) -> dict[str, str]:
    """Return the variable that tells Go the limit; nothing without one. Go does not read it from the container."""
    limit = limit_bytes(resources)
    return {"GOMEMLIMIT": str(limit * _GO_PERCENT // 100)} if limit else {}


def need_percent(container: Mapping[str, Any], need_bytes: int | None) -> int | None:
    """Return an agent's need as a share of the limit of its container, as Kubernetes has it; None without either."""
    limit = container.get("resources", {}).get("limits", {}).get("memory")
    return need_bytes * 100 // int(quantity(limit)) if limit and need_bytes else None
