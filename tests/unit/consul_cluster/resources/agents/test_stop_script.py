"""The servers' preStop script, with a fake Consul that logs the changes, and a clock that takes no time."""

import json
from collections.abc import Collection
from pathlib import Path

import pytest

from consul_cluster.basics.quorum import majority
from consul_cluster.resources.agents import SCRIPTS
from consul_cluster.resources.kubernetes.scripts import shell
from tests.support.autopilot import autopilot_server, autopilot_state, fake_curl
from tests.support.image import run_in_image
from tests.support.scripts import fake_clock, install_hook, write_program

TRANSFER = "transfer"


def stop(
    folder: Path,
    *,
    me: int,
    voters: int,
    dead: Collection[int] = (),
    leader: int = 0,
    transfer: str = "",
    limit: int = 20,
) -> tuple[list[str], int]:
    """Stop server `me`; return the calls other than reads, and how many seconds the script waited.

    `transfer` is what the transfer of leadership does, as shell code.
    """
    servers = [
        autopilot_server(server, "leader" if server == leader else "voter", healthy=server not in dead)
        for server in range(voters)
    ]
    write_state(folder, [*servers, autopilot_server(9, "non-voter")])
    return run(folder, me, me == leader, transfer, limit=limit)


def write_state(folder: Path, servers: list[str]) -> None:
    (folder / "state").write_text("".join(servers))


def run(
    folder: Path,
    me: int,
    leads: bool,
    transfer: str = "",
    answers: str = "",
    limit: int = 20,
    elected: str = ":",
) -> tuple[list[str], int]:
    """Stop server `me`, which waits at most `limit` seconds. Each `curl` begins with the shell code `answers`."""
    agent = {"Stats": {"consul": {"leader": str(leads).lower(), "leader_addr": ""}}, "Meta": {"leader": "true"}}
    api = {
        "*/autopilot/state": f"{elected} || exit 22; {autopilot_state(f'cat {folder}/state')}",
        "*/agent/self": f"echo '{json.dumps(agent, separators=(',', ':'))}'",
        "*/transfer-leader": f"echo {TRANSFER} >> {folder}/calls; {transfer or ':'}",
        "*/status/leader": ":",
    }
    fake_curl(folder, api, answers)
    write_program(folder, "consul", f'echo "$CONSUL_HTTP_TOKEN_FILE $*" >> {folder}/calls')
    for name in ("calls", "ticks", "management"):
        (folder / name).touch()
    fake_clock(folder)
    # The script looks at the clock before and after the hooks. Without hooks, no time passes.
    ticks = f"echo >> {folder}/ticks; n=$(wc -l < {folder}/ticks); echo $((n > 1 ? n : 2))"
    write_program(folder, "date", ticks)
    token = str(folder / "management")
    pod = {
        "CONSUL_SERVERS_URL": "https://consul-ui.here.svc:8501",
        "CONSUL_DNS_SERVICE_URL": "https://consul-dns.here.svc",
        "CONSUL_HOOKS_DIR": str(folder / "hooks"),
        "POD_NAME": f"consul-{me}",
        "MANAGEMENT_TOKEN_FILE": token,
    }
    code, said = run_in_image(folder, shell(SCRIPTS / "stop.sh", str(limit), "10"), pod)
    assert code == 0, said
    calls = (folder / "calls").read_text().replace(f"{folder}/", "").splitlines()
    return calls, (folder / "ticks").read_text().count("\n") - 2


def test_the_time_of_a_hook_counts_towards_the_limit(tmp_path):
    install_hook(tmp_path, "server-stop.a", f"for _ in $(seq 7); do echo; done >> {tmp_path}/ticks")
    assert stop(tmp_path, me=1, voters=3) == ([], 7)
    write_state(tmp_path, [autopilot_server(0, "leader"), autopilot_server(1, "voter")])
    (tmp_path / "ticks").unlink()
    assert run(tmp_path, 1, False, limit=32)[1] == 32


def test_a_follower_stops_at_once(tmp_path: Path) -> None:
    assert stop(tmp_path, me=1, voters=3) == ([], 0)


def test_a_server_waits_for_one_that_autopilot_has_not_found_dead(tmp_path: Path) -> None:
    write_state(tmp_path, [autopilot_server(0, "leader"), autopilot_server(1, "voter"), autopilot_server(2, "voter")])
    answers = "case $* in *https://consul-2.here.svc:8501/) exit 7 ;; esac"
    assert run(tmp_path, 1, False, answers=answers) == ([], 20)


def test_a_server_does_not_wait_for_services_that_are_deleted(tmp_path: Path) -> None:
    write_state(tmp_path, [autopilot_server(0, "leader"), autopilot_server(1, "voter"), autopilot_server(2, "voter")])
    assert run(tmp_path, 1, False, answers="case $url in https*) exit 6 ;; esac") == ([], 0)


@pytest.mark.parametrize(("unknown", "seconds"), [("*consul-dns*", 0), ("*consul-dns* | *consul-ui*", 20)])
def test_a_destroy_ends_the_wait_but_a_failure_of_dns_does_not(tmp_path, unknown, seconds):
    write_state(tmp_path, [autopilot_server(0, "leader"), autopilot_server(1, "voter")])
    assert run(tmp_path, 1, False, answers=f"case $url in {unknown}) exit 6 ;; esac") == ([], seconds)


def test_a_leader_hands_over(tmp_path: Path) -> None:
    assert stop(tmp_path, me=0, voters=3) == ([TRANSFER], 0)


def test_a_leader_tries_again_to_hand_over(tmp_path: Path) -> None:
    calls, waited = stop(tmp_path, me=0, voters=3, transfer=f"[ $(wc -l < {tmp_path}/calls) = 3 ]")
    assert calls == [TRANSFER] * 3
    assert waited < 10


def test_a_leader_that_cannot_hand_over_stops_in_the_end(tmp_path: Path) -> None:
    calls, waited = stop(tmp_path, me=0, voters=3, transfer="exit 1")
    assert set(calls) == {TRANSFER}
    assert waited >= 19


def test_a_server_that_the_majority_needs_waits(tmp_path: Path) -> None:
    calls, waited = stop(tmp_path, me=0, voters=3, dead={1})
    assert waited >= 19
    assert calls == [TRANSFER]


def test_a_server_that_is_itself_unhealthy_stops_at_once(tmp_path: Path) -> None:
    assert stop(tmp_path, me=2, voters=3, dead={2}) == ([], 0)


def test_a_single_server_stops_at_once(tmp_path: Path) -> None:
    assert stop(tmp_path, me=0, voters=1) == ([], 0)


def test_a_server_without_a_vote_leaves_the_cluster(tmp_path: Path) -> None:
    assert stop(tmp_path, me=9, voters=3) == (["management leave"], 0)


def test_a_server_that_raft_does_not_list_stops_at_once(tmp_path: Path) -> None:
    assert stop(tmp_path, me=8, voters=3) == ([], 0)


@pytest.mark.parametrize(("answers", "seconds"), [("", 10), ("exit 7", 0)], ids=["no leader", "no agent"])
def test_without_a_leader_it_stops_sooner(tmp_path: Path, answers: str, seconds: int) -> None:
    assert run(tmp_path, 1, False, answers=answers, elected="false") == ([], seconds)


def test_the_wait_for_an_election_begins_with_the_last_answer(tmp_path: Path) -> None:
    servers = [autopilot_server(n, "voter" if n else "leader", healthy=n == 0) for n in range(3)]
    write_state(tmp_path, servers)
    assert run(tmp_path, 0, False, elected=f"[ $(wc -l < {tmp_path}/ticks) -lt 9 ]") == ([], 16)


@pytest.mark.parametrize("gone", ["2", "[12]"], ids=["one", "two"])
def test_a_server_waits_for_the_others_to_come_back(tmp_path: Path, gone: str) -> None:
    write_state(tmp_path, [autopilot_server(n, "voter" if n else "leader", healthy=n == 0) for n in range(3)])
    answers, elected = f"case $name in consul-{gone}) exit 7 ;; esac", f"[ $(wc -l < {tmp_path}/ticks) -lt 3 ]"
    assert run(tmp_path, 0, False, answers=answers, elected=elected) == ([], 10)


def test_a_leader_that_autopilot_does_not_know_yet_hands_over(tmp_path: Path) -> None:
    servers = [autopilot_server(server, "leader" if server == 1 else "voter") for server in range(3)]
    write_state(tmp_path, servers)
    assert run(tmp_path, 0, True) == ([TRANSFER], 0)


@pytest.mark.parametrize("voters", [2, 3, 4, 7])
def test_it_waits_as_components_quorum_says(tmp_path: Path, voters: int) -> None:
    for dead in range(voters - 1):
        folder = tmp_path / str(dead)
        folder.mkdir()
        _, waited = stop(folder, me=0, voters=voters, dead=set(range(1, dead + 1)), limit=2)
        assert (waited == 0) is (voters - 1 - dead >= majority(voters))
