"""Find out from Pulumi whether the last update of a stack has succeeded."""

import json
from collections.abc import Mapping, Sequence
from typing import Any

from consul_cluster.cli.terminal import OperationError, run

# What to say about an update that has not succeeded, by its kind in Pulumi's history.
_PROBLEMS = {
    "update": "The last pulumi up of the whole stack failed, was interrupted, or still runs. If none runs, correct "
    "what made it fail, and run pulumi up --stack {0}",
    "destroy": "The last pulumi destroy failed, was interrupted, or still runs. If none runs, finish it with pulumi "
    "destroy --stack {0}, or bring the cluster back with pulumi up --stack {0}",
}

# The options of an update of some resources, which leaves the rest as the one before it did.
_PARTIAL = ("pulumi.flag.target", "pulumi.flag.exclude")


def update_problem(stack: str, timeout_seconds: int) -> str | None:
    """Return what the stack's history says about its last update; None if it succeeded, or if nobody knows."""
    command = ["pulumi", "stack", "history", "--json", "--page-size=20", "--non-interactive", "--stack", stack]
    try:
        return problem_in(json.loads(run(command, timeout_seconds=timeout_seconds)), stack)
    except (OperationError, ValueError):
        return None


def problem_in(history: Sequence[Mapping[str, Any]], stack: str) -> str | None:
    """Return what is wrong with the last update in a stack's history, which begins with the newest; else None. Pure."""
    refreshed = None
    for update in history:
        changes: dict[str, int] = update.get("resourceChanges") or {}
        if update["kind"] == "refresh" and (count := changes.get("delete", 0) + changes.get("update", 0)):
            # The state no longer shows which.
            refreshed = f"pulumi refresh has found {count} resources deleted or changed. Run pulumi up --stack {stack}"
        elif update["kind"] in _PROBLEMS:
            if update["result"] != "succeeded":
                return _PROBLEMS[update["kind"]].format(stack)
            if not any(key.startswith(_PARTIAL) for key in update["environment"] or ()):
                break
    return refreshed
