"""A rotation of the CA's key, and where an interrupted one goes on."""

import pytest

from consul_cluster.cli.recorded_clusters import RecordedCluster
from consul_cluster.cli.rotation import ca
from consul_cluster.cli.rotation.ca import ca_steps, rotate_ca
from consul_cluster.cli.server import Server
from consul_cluster.cli.terminal import OperationError
from tests.support.graph import record_of
from tests.support.rotation import SERVER, TARGET, Stack, answer_no, fail_and_repeat, stack

ALL = [[1, 2], [2, 1], [2], [2]]


@pytest.fixture
def agents(monkeypatch: pytest.MonkeyPatch) -> Stack:
    """Return a stack whose agents have a certificate of the CA that signs, and trust those which were confirmed."""
    agents = stack("caKeys", monkeypatch)

    def answer(server: Server, _script: str, *certificates: str) -> str:
        signs, *others = (f"CA {generation:.0f}\n" for generation in agents.confirmed["caKeys"])
        codes = [f"code {0 if certificate == signs else 60}\n" for certificate in certificates]
        if server.pod == "consul-client-2" and agents.answer:
            return agents.answer
        return "".join([signs, *others, *codes])

    def vouches(old: str, new: str) -> bool:
        return (old, new) in agents.vouching

    monkeypatch.setattr(Server, "run", answer)
    monkeypatch.setattr(ca, "vouches", vouches)
    return agents


@pytest.mark.parametrize(
    ("current", "confirmed", "restarted", "coming"),
    [
        ([1], [1], 0, ALL),
        ([1, 2], [1], 0, ALL),
        ([1, 2], [1, 2], 0, ALL[1:]),
        ([2, 1], [1, 2], 0, ALL[1:]),
        ([2, 1], [2, 1], 0, ALL[2:]),
        ([2], [2, 1], 0, ALL[2:]),
        ([2], [2], 0, ALL[3:]),
        ([2], [2], 1, [[2, 3], [3, 2], [3], [3]]),
    ],
)
def test_a_rotation_goes_on_from_where_it_is(
    current: list[int], confirmed: list[int], restarted: int, coming: list[list[int]]
) -> None:
    mark = {"caKeys": confirmed, "removedCas": float(confirmed == [2]), "clientsRestartedFor": float(restarted)}
    cluster = RecordedCluster(SERVER.naming, {}, record_of({}, mark))
    assert ca_steps(current, cluster) == coming


def test_four_updates_replace_the_key(agents: Stack, capsys: pytest.CaptureFixture[str]) -> None:
    said = rotate_ca(TARGET, SERVER)
    assert agents.updates == ALL
    assert said == "All 6 agents trust CA 2 alone and have its certificates; the old CA verifies none of them"
    printed = capsys.readouterr().out
    assert printed.count("which has both CAs: run pulumi up in the projects that use it") == 1
    assert printed.index("Step 1 of 4: caKeys is [1, 2]") < printed.index("Before CA 2 signs")
    assert printed.index("Before CA 2 signs") < printed.index("Step 2 of 4: caKeys is [2, 1]")


@pytest.mark.parametrize("succeed", [0, 1, 2, 3])
def test_the_same_command_goes_on_after_an_update_that_failed(agents: Stack, succeed: int) -> None:
    fail_and_repeat(agents, rotate_ca, succeed)
    assert agents.updates == ALL


def test_a_failure_after_the_last_step_begins_no_other_rotation(agents: Stack) -> None:
    agents.late = len(ALL)
    with pytest.raises(OperationError, match=r"The rotation is complete, .* But an Ingress was not ready"):
        rotate_ca(TARGET, SERVER)
    agents.late, agents.updates = 3, []
    agents.generations, agents.confirmed = [1], True
    with pytest.raises(OperationError, match="an Ingress was not ready"):
        rotate_ca(TARGET, SERVER)
    rotate_ca(TARGET, SERVER)
    assert agents.updates == ALL


def test_nothing_more_happens_before_the_other_projects_are_ready(
    agents: Stack, monkeypatch: pytest.MonkeyPatch
) -> None:
    answer_no(rotate_ca, monkeypatch)
    assert agents.updates == [[1, 2]]


def test_an_old_ca_that_has_signed_the_new_one_is_left_out_of_the_proof(agents: Stack) -> None:
    agents.vouching.append(("CA 1\n", "CA 2\n"))
    agents.answer = "CA 2\ncode 0\n"
    assert rotate_ca(TARGET, SERVER) == "All 6 agents trust CA 2 alone and have its certificates"


@pytest.mark.parametrize(
    "answer",
    [
        "CA 2\nCA 1\ncode 0\ncode 60\n",
        "CA 2\ncode 60\ncode 0\n",
        "CA 2\ncode 0\ncode 0\n",
        "CA 2\ncode 0\ncode 28\n",
    ],
)
def test_an_agent_with_the_old_ca_is_no_proof(agents: Stack, answer: str) -> None:
    agents.answer = answer
    with pytest.raises(
        OperationError, match=r"The rotation is complete, .* But consul-client-2 does not have a certificate of CA 2"
    ):
        rotate_ca(TARGET, SERVER)
