"""The checker of linearizability finds a lost write, and docs/reference/faults.md lists every fault."""

import pytest

from tests.support.faults import FAULTS
from tests.support.load import Call, judge
from tests.support.stack import PROJECT_DIR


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


def test_the_documentation_lists_every_fault_with_its_aim() -> None:
    faults = (PROJECT_DIR / "docs/reference/faults.md").read_text().partition("\n## ")[0]
    _, *lines = (line for line in faults.splitlines() if line.startswith("| "))
    rows = ([cell.strip() for cell in line.strip("|").split("|")] for line in lines)
    assert [(name, aim.partition(" (")[0]) for name, _, aim, *_ in rows] == [
        (fault.name, f"≤ {fault.goal:g} s") for fault in FAULTS
    ]
