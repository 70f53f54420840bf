"""The preview refuses a bad change, and a rolling update applies a good one."""

import pytest

from tests.support.stack import STACK_FRAME
from tests.support.writes import writes


@pytest.mark.parametrize(
    ("change", "refusal"),
    [
        ({"serverReplicas": 4}, "serverReplicas = 4 cannot be used"),
        ({"datacenter": "other"}, "datacenter cannot change"),
    ],
    ids=["invalid", "unsafe"],
)
def test_the_preview_refuses(stack, change, refusal):
    with stack.configured(stack.settings | change):
        preview = stack.pulumi("preview", "--refresh=false", check=False)
    assert preview.returncode != 0
    assert refusal in " ".join(preview.stdout.split())
    assert not STACK_FRAME.search(preview.stdout + preview.stderr)


def test_a_rolling_update_restarts_one_server_at_a_time_and_loses_no_write(stack, consul):
    agents, objects = consul.uids(), consul.lasting_objects()
    stack.configure(stack.settings | {"logLevel": "warn"})
    with writes(stack, consul), consul.watched("server", 3) as missing:
        stack.up()
    assert max(missing) == 1
    assert not {*agents.values()} & {*consul.uids().values()}
    assert consul.lasting_objects() == objects
    consul.wait_healthy()
