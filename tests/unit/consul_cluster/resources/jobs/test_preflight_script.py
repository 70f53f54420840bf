"""The pre-flight check's script."""

from pathlib import Path

import pytest

from consul_cluster.settings import MOST_SERVERS
from tests.support import fake_preflight
from tests.support.autopilot import autopilot_server, fake_curl, raft_id
from tests.support.fake_preflight import REFUSED_BY_AGENT, REFUSED_BY_DNS, SCRIPT, preflight, run, without_answer
from tests.support.scripts import write_program


def without_leader(folder: Path, quorum: int, others: str) -> None:
    """Let only consul-0 answer, which knows three servers. `others` is what `consul` says about the other ones."""
    answers = {"*consul-0*/peers": "echo [1, 2, 3]", "*stale": f"""echo '{{"MinQuorum": {quorum}}}'"""}
    fake_curl(folder, answers | {"*/state": "echo No leader; exit 22", "*": "exit 7"})
    write_program(folder, "consul", f"echo '{others}' >&2; exit 1")


def test_a_cluster_that_starts_over_is_not_checked(tmp_path: Path) -> None:
    code, said, calls = run(tmp_path, 3, starts_over=True)
    assert (code, calls) == (0, [])
    assert "starts over" in said


@pytest.mark.parametrize("check", ["check_keys", "check_version"])
def test_agents_that_are_not_ready_for_the_declaration_are_not_updated(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, check: str
) -> None:
    monkeypatch.setattr(fake_preflight, "SCRIPT", SCRIPT.replace(f"{check}() {{ :; }}", f"{check}() {{ fail no; }}"))
    code, said, calls = preflight(tmp_path)
    assert (code, calls) == (1, [])
    assert said.splitlines()[-1] == "no"


@pytest.mark.parametrize(("keys_stay", "code"), [("true", 0), ("false", 1)])
def test_a_crashing_member_blocks_its_repair_only_if_the_gossip_keys_change(tmp_path, monkeypatch, keys_stay, code):
    script = SCRIPT.replace("check_keys() { :; }", "check_keys() { exit 1; }")
    monkeypatch.setattr(fake_preflight, "SCRIPT", script.replace("d_keys() { :; }", f"d_keys() {{ {keys_stay}; }}"))
    assert preflight(tmp_path, dead=[2], crashing=[2])[0] == code


@pytest.mark.parametrize(("server", "key", "code"), [(2, "restarted", 0), (2, "other", 1), (1, "restarted", 1)])
def test_the_last_server_may_run_without_a_vote_after_a_crash(tmp_path, server, key, code):
    assert preflight(tmp_path, without_log={server: key})[0] == code


def test_a_whole_cluster_may_be_updated(tmp_path: Path) -> None:
    code, said, calls = preflight(tmp_path)
    assert (code, calls) == (0, [])
    assert "may be updated" in said


def test_a_missing_server_is_named_and_nothing_is_changed(tmp_path: Path) -> None:
    code, said, calls = preflight(tmp_path, dead=[2])
    assert (code, calls) == (1, [])
    for part in ("consul-2 is not a healthy voter", "has no running pod", "allowDegraded"):
        assert part in said


@pytest.mark.parametrize(
    ("after", "dead", "crashing", "code"),
    [(3, [2], [2], 0), (3, [1], [1], 1), (5, [2], [2], 1), (1, [0], [0], 1)],
    ids=["last", "another", "with new servers", "with fewer servers"],
)
def test_a_server_that_the_update_restarts_first_may_be_down(
    tmp_path: Path, after: int, dead: list[int], crashing: list[int], code: int
) -> None:
    result, said, calls = preflight(tmp_path, after=after, dead=dead, leader=1 - dead[0] % 2, crashing=crashing)
    assert (result, calls) == (code, [])
    assert f"consul-{dead[0]} is not a healthy voter" in said
    assert ("because no other server restarts before" in said) is (code == 0)


def test_a_server_is_missing_as_soon_as_it_does_not_run(tmp_path: Path) -> None:
    code, said, calls = preflight(tmp_path, before=5, after=3, unseen=[0], leader=1)
    assert (code, calls) == (1, [])
    assert "consul-0 is not a healthy voter" in said


def test_a_dead_voter_of_an_interrupted_update_is_missing(tmp_path: Path) -> None:
    # Two of the five servers joined and died before the health check had stored the new number.
    code, said, _ = preflight(tmp_path, before=5, after=5, quorum=3, dead=[3, 4])
    assert code == 1
    assert "consul-3 is not a healthy voter" in said


def test_before_the_first_health_check_every_declared_server_must_vote(tmp_path: Path) -> None:
    code, said, _ = preflight(tmp_path, before=2, after=3, quorum=0)
    assert code == 1
    assert "consul-2 is not a healthy voter" in said


def test_a_server_that_autopilot_has_removed_is_missed(tmp_path: Path) -> None:
    code, said, calls = preflight(tmp_path, before=5, after=3, voters=[1, 2, 3, 4], leader=1)
    assert (code, calls) == (1, [])
    assert "consul-0 is not a healthy voter (in Raft: no;" in said


def test_earlier_versions_stored_the_majority(tmp_path: Path) -> None:
    code, said, _ = preflight(tmp_path, before=7, after=7, quorum=4, voters=range(6))
    assert code == 1
    assert "consul-6 is not a healthy voter (in Raft: no;" in said


@pytest.mark.parametrize(("after", "stored"), [(5, False), (3, True)])
def test_the_number_of_servers_is_stored_when_others_have_left(tmp_path: Path, after: int, stored: bool) -> None:
    preflight(tmp_path, before=5, after=after, voters=range(after))
    last = (tmp_path / "calls").read_text().splitlines()[-1]
    assert (last == f"operator autopilot set-config -min-quorum={after}") is stored


def test_new_servers_may_be_missing(tmp_path: Path) -> None:
    assert preflight(tmp_path, before=3, after=5)[0] == 0


def test_servers_that_are_to_go_leave_one_by_one_highest_first(tmp_path: Path) -> None:
    code, _, calls = preflight(tmp_path, before=5, after=3)
    assert (code, calls) == (0, ["consul-4 leaves", "consul-3 leaves"])


@pytest.mark.parametrize(("returns", "code"), [([4, 3], 0), ([4, 3, 4], 1)])
def test_a_server_that_votes_again_leaves_again(tmp_path: Path, returns: list[int], code: int) -> None:
    result, said, calls = preflight(tmp_path, before=5, after=3, returns=returns)
    assert result == code
    assert calls == ["consul-4 leaves", "consul-3 leaves", *(f"consul-{server} leaves" for server in returns[:2])]
    assert ("vote again" in said) is (code == 1)


def test_a_leader_that_is_to_go_hands_over_first(tmp_path: Path) -> None:
    _, _, calls = preflight(tmp_path, before=5, after=3, leader=4)
    assert calls == [f"operator raft transfer-leader -id={raft_id(0)}", "consul-4 leaves", "consul-3 leaves"]


def test_no_server_leaves_while_a_young_leader_would_let_it_vote_again_at_once(tmp_path: Path) -> None:
    code, _, calls = preflight(tmp_path, before=5, after=3, started="2023-11-14T22:13:20.5Z")
    assert (code, calls) == (0, ["consul-4 leaves", "consul-3 leaves"])
    assert (tmp_path / "ticks").read_text().count("\n") > 75


def test_a_dead_server_that_is_to_go_is_removed(tmp_path: Path) -> None:
    code, _, calls = preflight(tmp_path, before=5, after=3, dead=[4])
    assert (code, calls) == (0, ["force-leave consul-4", "consul-3 leaves"])


def test_a_server_waits_to_leave_until_the_others_look_healthy(tmp_path: Path) -> None:
    code, _, calls = preflight(tmp_path, before=5, after=3, doubts=5)
    assert (code, calls) == (0, ["consul-4 leaves", "consul-3 leaves"])


def test_dead_servers_leave_before_healthy_ones(tmp_path: Path) -> None:
    code, _, calls = preflight(tmp_path, before=5, after=3, dead=[0, 3], leader=1, allowed=True)
    assert (code, calls) == (0, ["force-leave consul-3", "consul-4 leaves"])


def test_no_server_leaves_if_another_one_has_just_died(tmp_path: Path) -> None:
    code, said, calls = preflight(tmp_path, before=5, after=3, dead=[0], unseen=[1], leader=2, allowed=True)
    assert (code, calls) == (1, [])
    assert "consul-4 cannot leave" in said


def test_a_degraded_cluster_shrinks_only_if_allowed(tmp_path: Path) -> None:
    (tmp_path / "refused").mkdir()
    assert preflight(tmp_path / "refused", before=5, after=3, dead=[0], leader=1)[0] == 1
    code, said, calls = preflight(tmp_path, before=5, after=3, dead=[0], leader=1, allowed=True)
    assert (code, calls) == (0, ["consul-4 leaves", "consul-3 leaves"])
    assert "although not every server is a healthy voter" in said


@pytest.mark.parametrize(("silent", "code"), [(10, 0), (200, 1)])
def test_an_allowed_update_waits_for_the_first_answer(tmp_path: Path, silent: int, code: int) -> None:
    # The network policies of a new pod may take some seconds.
    assert preflight(tmp_path, before=5, after=3, dead=[0], leader=1, allowed=True, silent=silent)[0] == code


def test_no_server_leaves_a_minority_behind_even_if_allowed(tmp_path: Path) -> None:
    code, said, calls = preflight(tmp_path, before=5, after=3, dead=[0, 1], leader=2, allowed=True)
    assert (code, calls) == (1, [])
    assert "consul-4 cannot leave after 90 s:\nOf the 4 voters that would remain, only 2 are healthy" in said


@pytest.mark.parametrize(("after", "code"), [(3, 0), (1, 1)])
def test_without_a_leader_an_allowed_update_removes_no_server(tmp_path: Path, after: int, code: int) -> None:
    without_leader(tmp_path, 3, ": no such host")
    assert run(tmp_path, after)[0] == 1
    assert run(tmp_path, after, allowed=True)[0] == code


@pytest.mark.parametrize("calls", range(1, 8))
def test_an_allowed_update_goes_on_although_the_last_server_crashes_between_two_calls(tmp_path, calls):
    code, said, _ = preflight(tmp_path, dead=[1, 2], crashing=[0, 1, 2], allowed=True, calls_left={0: calls})
    assert code == 0, said


def test_another_server_is_asked_after_the_first_one_has_crashed(tmp_path):
    code, _, calls = preflight(tmp_path, before=7, after=5, dead=[2], leader=1, allowed=True, calls_left={0: 3})
    assert (code, calls) == (0, ["consul-6 leaves", "consul-5 leaves"])


@pytest.mark.parametrize("calls", range(1, 8))
def test_a_crash_between_two_calls_lets_no_voter_go(tmp_path, calls):
    # The servers that are to go have no pods, so only the answers of consul-0 tell of them.
    others = {"dead": [1, 2, 3, 4], "crashing": [0, 1, 2]}
    code, said, changes = preflight(tmp_path, before=5, after=3, allowed=True, calls_left={0: calls}, **others)
    assert (code, changes) == (1, [])
    assert "set serverReplicas back" in said


def test_without_servers_there_is_no_cluster_to_protect(tmp_path: Path) -> None:
    code, said, calls = preflight(tmp_path, voters=[])
    assert (code, calls) == (0, [])
    assert "No server reports a cluster" in said


def test_servers_that_dns_does_not_know_are_not_taken_for_missing(tmp_path: Path) -> None:
    # Somebody has deleted the headless Service. The servers' own Services still lead to them.
    write_program(tmp_path, "curl", 'case "$*" in *://consul-[0-4].here.svc:*) ;; *) exit 6 ;; esac')
    write_program(tmp_path, "consul", "echo 'lookup consul-0.consul.here.svc: no such host' >&2; exit 1")
    code, said, calls = run(tmp_path, 3)
    assert (code, calls) == (1, [])
    assert "consul-4 runs, but the Service consul does not list it" in said


def test_servers_that_never_formed_a_cluster_may_be_updated(tmp_path: Path) -> None:
    write_program(tmp_path, "curl", "echo '[]'")
    assert run(tmp_path, 3)[0] == 0


def test_servers_that_crash_before_they_listen_may_be_updated(tmp_path: Path) -> None:
    without_answer(tmp_path, REFUSED_BY_AGENT)
    assert run(tmp_path, MOST_SERVERS)[0] == 0
    assert run(tmp_path, 3)[0] == 1, "the servers that are to go may be voters"


@pytest.mark.parametrize("why", ["i/o timeout", REFUSED_BY_DNS, "server misbehaving"])
def test_a_server_that_dns_does_not_find_is_not_taken_for_dead(tmp_path: Path, why: str) -> None:
    without_answer(tmp_path, why)
    write_program(tmp_path, "curl", "echo 'curl: (6) Could not resolve host: consul-0' >&2; exit 6")
    code, said, _ = run(tmp_path, 3)
    assert code == 1
    assert "consul-0 does not answer" in said
    assert "Pods of this cluster cannot resolve names" in said


def test_servers_with_expired_certificates_get_time_to_read_new_ones(tmp_path: Path) -> None:
    without_answer(tmp_path, "tls: failed to verify certificate: x509: certificate has expired or is not yet valid")
    write_program(tmp_path, "curl", "echo 'curl: (60) SSL certificate problem: certificate has expired' >&2; exit 60")
    code, said, calls = run(tmp_path, 3)
    assert (code, calls) == (1, [])
    assert "certificate has expired" in said
    # RELOAD_TIMEOUT and TIMEOUT, within one pause between two looks.
    assert len((tmp_path / "ticks").read_text()) in range(120 - 7, 120 + 8)


def test_servers_that_do_not_answer_may_be_updated_if_allowed(tmp_path: Path) -> None:
    without_answer(tmp_path, "x509: certificate has expired")
    write_program(tmp_path, "curl", "printf 'curl: (60) expired\nMore details here: https://curl.se\n' >&2; exit 60")
    assert run(tmp_path, MOST_SERVERS)[0] == 1
    assert run(tmp_path, MOST_SERVERS, allowed=True)[0] == 0


def test_without_a_leader_the_number_of_servers_does_not_shrink(tmp_path: Path) -> None:
    # Autopilot has removed two of five servers from Raft, and then two of the rest crash.
    without_leader(tmp_path, 5, REFUSED_BY_AGENT)
    code, said, _ = run(tmp_path, 3, allowed=True)
    assert code == 1
    assert "Before, it was 5" in said


def test_servers_that_restarted_without_a_leader_may_be_updated_if_allowed(tmp_path: Path) -> None:
    # Raft has applied nothing since the restart, so the server does not know autopilot's configuration.
    fake_curl(tmp_path, {"*/status/peers": "echo [1, 2, 3]", "*": "echo not initialized yet; exit 22"})
    assert run(tmp_path, MOST_SERVERS, allowed=True)[0] == 0


def test_a_voter_whose_name_the_leader_does_not_know_is_a_problem_but_cannot_leave(tmp_path: Path) -> None:
    nameless = autopilot_server(4, "voter", healthy=False).replace("consul-4", "")
    (tmp_path / "server-nameless").write_text(nameless)
    assert preflight(tmp_path)[0] == 1
    code, _, calls = preflight(tmp_path, allowed=True)
    assert (code, calls) == (0, [])


def test_servers_that_do_not_answer_are_not_removed_even_if_allowed(tmp_path: Path) -> None:
    without_answer(tmp_path, "i/o timeout")
    code, said, _ = run(tmp_path, 3, allowed=True)
    assert code == 1
    assert "set serverReplicas back" in said


def test_servers_that_are_to_go_protect_a_cluster_whose_others_are_down(tmp_path: Path) -> None:
    code, said, calls = preflight(tmp_path, before=5, after=3, voters=[3, 4], leader=9)
    assert (code, calls) == (1, [])
    assert "consul-4 member" in said


@pytest.mark.parametrize(("since", "looks"), [("2020-01-01T00:00:00Z", 1), ("2023-11-14T22:13:19Z", 3)])
def test_servers_that_have_just_become_healthy_get_three_looks(tmp_path, monkeypatch, since, looks):
    counted = SCRIPT.replace("seen=$(look_at_all)\n", "seen=$(look_at_all); echo look\n")
    # The fake clock would settle them within two looks.
    monkeypatch.setattr(fake_preflight, "SCRIPT", counted.replace("SETTLED=10", "SETTLED=100"))
    code, said, _ = preflight(tmp_path, started=since)
    assert (code, said.splitlines().count("look")) == (0, looks)


def test_a_long_wait_prints_its_cause_once(tmp_path, monkeypatch):
    monkeypatch.setattr(fake_preflight, "SCRIPT", f"TIMEOUT=50\n{SCRIPT}")
    assert preflight(tmp_path, dead=[1])[1].count("Waiting: consul-1 is not a healthy voter") == 1
