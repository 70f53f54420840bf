"""A rotation of the keys of the agents' certificates, and where an interrupted one goes on."""

import pytest

from consul_cluster.cli.rotation.certificates import certificate_steps, rotate_certificates
from consul_cluster.cli.server import Server
from consul_cluster.cli.terminal import OperationError
from tests.support.rotation import SERVER, TARGET, Stack, fail_and_repeat, stack


@pytest.fixture
def asked() -> list[str]:
    """Return the pods that are asked for their certificates."""
    return []


@pytest.fixture
def agents(asked: list[str], monkeypatch: pytest.MonkeyPatch) -> Stack:
    """Return a stack whose agents serve certificates with the key that was confirmed; `answer` is that of a client."""
    agents = stack("certificateKeys", monkeypatch)

    def answer(server: Server, script: str, *ports: str) -> str:
        assert "subject" in script
        assert ports == (("8501", "8503") if "client" in server.pod else ("8501", "8503", "8300"))
        asked.append(server.pod)
        (key,) = agents.confirmed["certificateKeys"]
        if server.pod == "consul-client-2" and agents.answer is not None:
            return agents.answer
        return f"OU=trusts CA 1 key {key:.0f}; CN=localhost\n" * len(ports)

    monkeypatch.setattr(Server, "run", answer)
    return agents


@pytest.mark.parametrize(
    ("current", "confirmed", "coming"),
    [([1], [1], [[2]]), ([2], [1], [[2]]), ([2], [2], [[3]]), ([7], [2], [[7]])],
    ids=["first", "interrupted", "second", "a number of the user"],
)
def test_a_rotation_is_one_update(current: list[int], confirmed: list[int], coming: list[list[int]]) -> None:
    assert certificate_steps(current, confirmed) == coming


def test_two_keys_at_a_time_are_refused() -> None:
    with pytest.raises(OperationError, match=r"certificateKeys is \[1, 2\] in the settings file: set it to \[1\]"):
        certificate_steps([1, 2], [1])


def test_an_old_settings_file_brings_no_old_key_back() -> None:
    with pytest.raises(OperationError, match="older"):
        certificate_steps([1], [2])


def test_one_update_replaces_the_keys(agents: Stack, asked: list[str], capsys: pytest.CaptureFixture[str]) -> None:
    said = rotate_certificates(TARGET, SERVER)
    assert agents.updates == [[2]]
    assert capsys.readouterr().out == "Step 1 of 1: certificateKeys is [2]\n"
    assert said.startswith("All 6 agents serve certificates with new keys, of the generation 2, at all ports")
    assert asked == [f"consul{role}-{ordinal}" for role in ("", "-client") for ordinal in range(3)]
    rotate_certificates(TARGET, SERVER)
    assert agents.updates == [[2], [3]]


def test_the_same_command_goes_on_after_an_update_that_failed(agents: Stack) -> None:
    fail_and_repeat(agents, rotate_certificates, 0)
    assert agents.updates == [[2]]


def test_a_failure_after_the_update_was_confirmed_begins_no_other_rotation(agents: Stack) -> None:
    agents.late = 1
    with pytest.raises(OperationError, match=r"The rotation is complete, .* But an Ingress was not ready"):
        rotate_certificates(TARGET, SERVER)
    assert agents.updates == [[2]]


def test_ctrl_c_after_the_update_was_confirmed_begins_no_other_rotation(
    agents: Stack, monkeypatch: pytest.MonkeyPatch
) -> None:
    def stop(_server: Server, _script: str, *_addresses: str) -> str:
        raise KeyboardInterrupt

    monkeypatch.setattr(Server, "run", stop)
    with pytest.raises(OperationError, match=r"The rotation is complete, .* But its result was not checked to the end"):
        rotate_certificates(TARGET, SERVER)


@pytest.mark.parametrize(
    "answer",
    [
        "OU=trusts CA 1 key 2; CN=localhost\n",
        "OU=trusts CA 1 key 2; CN=localhost\nCN=localhost\n",
        "OU=trusts CA 1 key 2; CN=localhost\nOU=trusts CA 1 key 21; CN=localhost\n",
        "OU=trusts CA 1 2; CN=localhost\n" * 2,
        "",
    ],
    ids=["a port is missing", "no key", "another key", "CAs without a key", "no answer"],
)
def test_an_agent_with_another_certificate_is_no_proof(agents: Stack, answer: str) -> None:
    agents.answer = answer
    with pytest.raises(OperationError, match="consul-client-2 does not serve a certificate of the generation 2"):
        rotate_certificates(TARGET, SERVER)
    assert agents.updates == [[2]]
