"""The gap of a load is that of its slowest client."""

import pytest

from tests.support.load import CLIENTS, Call, longest_gap

SECOND = 10**9


@pytest.mark.parametrize("stall", [range(7), range(5, 12), range(13, 20)], ids=["start", "middle", "end"])
def test_the_writes_of_other_clients_do_not_hide_a_stall(stall):
    history = [
        Call("put", "key", worker, Unknown=worker == 1 and at in stall, Start=(at - 1) * SECOND, End=at * SECOND)
        for at in range(20)
        for worker in range(CLIENTS)
    ]
    assert longest_gap(history, 20 * SECOND) == 8
