"""A rotation of the gossip key, and where an interrupted one goes on."""

from typing import Any

import pytest

from consul_cluster.cli.rotation.gossip import rotate_gossip
from consul_cluster.cli.server import Server
from consul_cluster.cli.terminal import OperationError
from tests.support.rotation import SERVER, TARGET, Stack, fail_and_repeat, stack


@pytest.fixture
def members(monkeypatch: pytest.MonkeyPatch) -> Stack:
    """Return a stack whose members have the key that the last update confirmed."""
    members = stack("gossipKeys", monkeypatch)

    def answer(_server: Server, script: str) -> str:
        assert "key_counts" in script
        (key,) = members.confirmed["gossipKeys"]
        return members.answer or f"fp{key:.0f} 6 6 6\n"

    monkeypatch.setattr(Server, "run", answer)
    return members


def test_three_updates_replace_the_key(members: Stack, capsys: pytest.CaptureFixture[str]) -> None:
    said = rotate_gossip(TARGET, SERVER)
    assert members.updates == [[1, 2], [2, 1], [2]]
    assert "Step 2 of 3: gossipKeys is [2, 1]" in capsys.readouterr().out
    assert said == "All 6 members accept and use the gossip key 2 alone, and refuse every other"


@pytest.mark.parametrize("succeed", [0, 1, 2])
def test_the_same_command_goes_on_after_an_update_that_failed(members: Stack, succeed: int) -> None:
    fail_and_repeat(members, rotate_gossip, succeed)
    assert members.updates == [[1, 2], [2, 1], [2]]


def test_a_stack_from_before_there_were_generations_has_the_first(members: Stack) -> None:
    members.confirmed = True
    rotate_gossip(TARGET, SERVER)
    assert members.updates == [[1, 2], [2, 1], [2]]


@pytest.mark.parametrize(("has_keys", "configured"), [(False, {}), (True, {"gossipKeys": ""})])
def test_a_program_that_cannot_read_the_key_gets_the_line_before_any_update(members, has_keys, configured):
    members.has_keys, members.record = has_keys, {"configuredKeys": configured}
    with pytest.raises(OperationError, match=r"Write Settings.from_config\(…\), without the argument gossip_keys"):
        rotate_gossip(TARGET, SERVER)
    assert (members.updates, members.generations) == ([], None)


def test_a_program_that_does_not_use_the_setting_is_told_so(members: Stack) -> None:
    members.reads_setting = False
    with pytest.raises(OperationError, match="does not read the setting consul-cluster:gossipKeys"):
        rotate_gossip(TARGET, SERVER)
    assert members.updates == [[1, 2]]
    assert members.generations == [1]


@pytest.mark.parametrize(
    "answer",
    ["fp2 6 6 5\nfp1 6 6 1", "fp1 6 6 0\nfp2 6 6 6", "fp1 6 6 6", "fp2 5 5 5"],
)
def test_members_with_another_key_are_no_proof(members: Stack, answer: str) -> None:
    members.answer = answer
    with pytest.raises(OperationError, match="not all 6 members have the key 2, with the fingerprint fp2"):
        rotate_gossip(TARGET, SERVER)


@pytest.mark.parametrize("setting", [[1, 1], [1, 2, 3], [0], 2])
def test_an_invalid_setting_is_an_error(members: Stack, setting: Any) -> None:
    members.generations = setting
    with pytest.raises(OperationError, match=r"consul-cluster:gossipKeys = .* cannot be used; allowed: a list of"):
        rotate_gossip(TARGET, SERVER)
    assert members.updates == []
