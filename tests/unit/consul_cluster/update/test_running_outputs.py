"""The last outputs, and what remains of them after a failure."""

import pytest

from consul_cluster.basics.identity import COMPONENT_TYPE
from consul_cluster.state.stack_state import OUTPUTS_TYPE, last_outputs
from consul_cluster.update.running_outputs import without_removed


@pytest.mark.parametrize(
    ("last", "declared", "kept"),
    [
        (["a", "b"], ["a", "c"], ["a"]),
        ({"web": "old", "db": "old"}, {"web": "new", "shop": "new"}, {"web": "old"}),
        ("old", "new", "old"),
        (["a"], None, ["a"]),
    ],
)
def test_what_a_failed_update_may_have_removed_is_left_out(last, declared, kept):
    assert without_removed(last, declared) == kept


def test_the_copy_counts_if_the_component_has_lost_its_outputs():
    own, copy = f"urn::p::{COMPONENT_TYPE}::consul", f"urn::p::{COMPONENT_TYPE}${OUTPUTS_TYPE}::consul"
    assert last_outputs({own: {"image": "own"}, copy: {"image": "copy"}}, "consul") == {"image": "own"}
    assert last_outputs({own: {}, copy: {"image": "copy"}}, "consul") == {"image": "copy"}
    assert last_outputs({own: {"image": "own"}}, "other") == {}
