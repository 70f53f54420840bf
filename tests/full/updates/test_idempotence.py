"""An update without a change of the settings changes nothing."""

from typing import Any

from tests.support.consul import Consul
from tests.support.stack import Stack


def test_a_second_up_changes_nothing(stack: Stack, consul: Consul) -> None:
    # The first refresh reads what controllers have set since the objects were created, such as a volume's phase.
    assert "unchanged" in stack.up("--expect-no-changes")
    before = properties(stack)
    assert "unchanged" in stack.up("--expect-no-changes")
    after = properties(stack)
    # Compare names only, because the properties contain secrets, which a failure would print.
    assert [urn for urn in before.keys() | after.keys() if before.get(urn) != after.get(urn)] == []
    assert stack.pulumi("preview", "--expect-no-changes", "--diff").returncode == 0
    # Fields that the API server fills in are no drift.
    assert stack.pulumi("refresh", "--yes", "--skip-preview", "--expect-no-changes").returncode == 0


def properties(stack: Stack) -> dict[str, tuple[Any, ...]]:
    """Return ID, inputs and outputs of each resource in the state, by URN."""
    return {
        resource["urn"]: tuple(resource.get(key) for key in ("id", "inputs", "outputs"))
        for resource in stack.deployment()
    }
