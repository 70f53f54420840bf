"""An update without a change of the settings changes nothing, and neither does an update of another resource."""

from typing import Any

from tests.support.consul import Consul
from tests.support.settings import LATER_PATCH
from tests.support.stack import Stack
from tests.support.ways import PROGRAM


def test_a_second_up_changes_nothing(stack: Stack, consul: Consul) -> None:
    # The first refresh reads what controllers have set since the objects were created, such as a volume's phase.
    assert "unchanged" in stack.up("--expect-no-changes")
    before = properties(stack)
    assert "unchanged" in stack.up("--expect-no-changes")
    after = properties(stack)
    # Compare names only, because the properties contain secrets, which a failure would print.
    assert [urn for urn in before.keys() | after.keys() if before.get(urn) != after.get(urn)] == []
    # Fields that the API server fills in are no drift.
    assert stack.pulumi("refresh", "--yes", "--skip-preview", "--expect-no-changes").returncode == 0


def properties(stack: Stack) -> dict[str, tuple[Any, ...]]:
    """Return ID, inputs and outputs of each resource in the state, by URN."""
    return {
        resource["urn"]: tuple(resource.get(key) for key in ("id", "inputs", "outputs"))
        for resource in stack.deployment()
    }


def test_an_update_of_another_resource_changes_no_output(stack, consul, changed):
    outputs, program = stack.outputs(), stack.project / "__main__.py"
    waiting = {"serverReplicas": 5, "clientReplicas": 2, "ingressHost": "new.localhost", "ingressEnabled": True}
    waiting |= {
        "image": f"hashicorp/consul:{LATER_PATCH}",
        "managementKeys": [2, 1],
        "caKeys": [1, 2],
        "snapshotKey": 2,
    }
    program.write_text(f"{PROGRAM}\npulumi.Stash('app', input=1)")
    try:
        with stack.configured(changed | waiting):
            stack.up("--target=**Stash::app")
    finally:
        program.write_text(PROGRAM)
    assert [name for name, value in outputs.items() if stack.outputs().get(name) != value] == []
    stack.up()
