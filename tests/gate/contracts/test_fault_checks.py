"""The checker of linearizability finds a lost write."""

import pytest

from tests.support.load import Call, judge


def history(value: str) -> list[Call]:
    """Return a history in which the last call reads this value after two acknowledged writes."""
    return [
        Call("put", "load/0", 0, Value="1", Start=0, End=10),
        Call("cas", "load/0", 1, Value="2", Expected="1", OK=True, Start=20, End=30),
        Call("put", "load/0", 2, Value="3", Unknown=True, Start=25),
        Call("get", "load/0", 3, Value=value, Start=40, End=50),
    ]


@pytest.mark.parametrize("value", ["2", "3"], ids=["acknowledged", "unanswered"])
def test_the_checker_accepts_a_write_that_was_kept(value: str) -> None:
    assert judge(history(value)) == "4 calls are linearizable\n"


def test_the_checker_finds_a_write_that_was_lost() -> None:
    with pytest.raises(AssertionError, match="the calls of the key load/0 are not linearizable"):
        judge(history("1"))
