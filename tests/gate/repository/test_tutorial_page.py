"""The end-to-end test of the tutorial runs every block of the page, and notices a step that goes wrong."""

from pathlib import Path

import pytest

from tests.support.environment import clean_environment
from tests.support.tutorial import PAGES, Step, follow, steps


@pytest.mark.parametrize("page", PAGES, ids=lambda page: page.name)
def test_every_block_belongs_to_a_step(page: Path) -> None:
    found = steps(page)
    assert page.read_text().count("```") == 4 * len(found)
    assert all(step.expected for step in found)


@pytest.mark.parametrize("heading", ["3. Store a value", "5. Change a setting"])
def test_the_tutorial_for_your_own_cluster_repeats_the_tested_blocks(heading: str) -> None:
    (step,) = (step for step in steps(PAGES[0]) if step.heading == heading)
    expected = "\n".join(step.expected)
    assert f"```sh\n{step.commands}```\n\n```text\n{expected}\n```" in PAGES[0].with_name("your-cluster.md").read_text()


def test_the_steps_share_a_shell(tmp_path: Path) -> None:
    first = Step("1. Set", "name=web\necho other; echo '  a   (1)  b' >&2\n", ["a (…) b"])
    follow([first, Step("2. Use", "echo $name\n", ["web"])], tmp_path, clean_environment(), tmp_path)


@pytest.mark.parametrize(
    ("commands", "message"),
    [
        ("echo a; echo b; false\n", "1. First: a command failed"),
        ("echo b; echo a\n", r"1. First: not printed: \['b'\]"),
        ("echo a; echo bc\n", r"1. First: not printed: \['b'\]"),
        ("echo a; echo b; exit\n", "ended early"),
    ],
)
def test_a_step_that_goes_wrong_fails(tmp_path: Path, commands: str, message: str) -> None:
    both = [Step("1. First", commands, ["a", "b"]), Step("2. Second", "echo b\n", ["b"])]
    with pytest.raises(AssertionError, match=message):
        follow(both, tmp_path, clean_environment(), tmp_path)
