"""The preview refuses an invalid setting, and a change that would lose data."""

import pytest

from tests.support.stack import STACK_FRAME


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
