"""The servers' command, with a fake `consul` and `curl`."""

import subprocess
import time
from pathlib import Path

import pytest

from consul_cluster.agents import SCRIPTS
from consul_cluster.kubernetes.scripts import read_script
from tests.support.consul import wait_for
from tests.support.scripts import keyring_environment, write_program

# tests/preview/test_server_start.py has the real stand-in.
SCRIPT = "start_stand_in() { :; }\n" + read_script(SCRIPTS / "keyring.sh", SCRIPTS / "start_server.sh")
LEADER, NO_LEADER = '"10.96.0.7:8300"', '""'


def start(folder: Path, answers: list[str], agent: str = "") -> subprocess.Popen[str]:
    """Start a server; `answers` are those of `curl`, the last one for good."""
    (folder / "calls").touch()
    for number, answer in enumerate(answers):
        (folder / f"answer-{number + 1}").write_text(answer)
    write_program(folder, "consul", f"echo consul $* >> {folder}/calls\n{agent}")
    question = f"echo curl $* >> {folder}/calls\nasked=$(wc -l < {folder}/calls)\n"
    last = f"[ $asked -lt {len(answers)} ] || asked={len(answers)}\ncat {folder}/answer-$asked"
    write_program(folder, "curl", question + last)
    environment = {
        "PATH": f"{folder}:/usr/bin:/bin",
        "SERVERS": "https://consul-ui.consul.svc:8501",
        "CONSUL_OWN_URL": "http://own",
        "CONSUL_OWN_GRPC_URL": "https://own",
        "CONSUL_STAND_IN_ADDR": "stand-in",
        "POD_NAME": "consul-1",
        "CA_FILE": "ca.pem",
        "VOTER_FILE": str(folder / "voter"),
        "FORMED_FILE": str(folder / "formed"),
        **keyring_environment(folder),
    }
    command = ["sh", "-c", SCRIPT, "start", "-bind=10.0.0.1", "-client=127.0.0.1 10.0.0.1"]
    return subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


AGENT = "consul agent -bind=10.0.0.1 -client=127.0.0.1 10.0.0.1"
QUESTION = "curl --silent --fail --max-time 3 --cacert ca.pem https://consul-ui.consul.svc:8501/v1/status/leader"


@pytest.mark.parametrize("files", [(), ("voter",), ("formed", "voter")])
def test_a_server_with_data_or_of_a_new_cluster_starts_at_once(tmp_path: Path, files: tuple[str, ...]) -> None:
    for file in files:
        (tmp_path / file).touch()
    assert start(tmp_path, [NO_LEADER]).communicate(timeout=10)[0] == ""
    assert (tmp_path / "calls").read_text().splitlines() == [AGENT]


def test_a_server_without_data_waits_for_a_leader_and_for_its_name(tmp_path: Path) -> None:
    (tmp_path / "formed").touch()
    alive, dead = '"Status":"passing"', '"Status":"critical"'
    printed, _ = start(tmp_path, ["", NO_LEADER, LEADER, alive, LEADER, dead]).communicate(timeout=20)
    calls = (tmp_path / "calls").read_text().splitlines()
    assert "/v1/health/node/consul-1?" in calls[3]
    assert calls == [QUESTION, QUESTION, *[QUESTION, calls[3]] * 2, AGENT]
    assert printed.count("This server has no data") == 1


def test_a_server_that_waits_stops_when_it_is_told_to(tmp_path: Path) -> None:
    (tmp_path / "formed").touch()
    process = start(tmp_path, [NO_LEADER])
    wait_for("question", (tmp_path / "calls").read_text)
    process.terminate()
    assert process.wait(timeout=5) == 143
    assert AGENT not in (tmp_path / "calls").read_text()


def test_a_server_that_waits_starts_when_the_cluster_may_start_anew(tmp_path: Path) -> None:
    formed = tmp_path / "formed"
    formed.touch()
    process = start(tmp_path, [NO_LEADER])
    wait_for("question", (tmp_path / "calls").read_text)
    formed.unlink()
    process.communicate(timeout=10)
    assert (tmp_path / "calls").read_text().splitlines()[-1] == AGENT


def stopped(folder: Path, answer: str) -> tuple[list[str], float]:
    """Stop a server whose agent runs. Return the calls, and the seconds from the agent's end to that of the command."""
    runs, ended, calls = folder / "runs", folder / "ended", folder / "calls"
    stop = f"kill $!; sleep 0.2; echo stopped >>{calls}; touch {ended}; exit 7"
    process = start(folder, [answer], f"trap '{stop}' TERM; sleep 20 & touch {runs}; wait")
    wait_for("agent", runs.exists)
    process.terminate()
    assert process.wait(timeout=10) == 7
    return calls.read_text().splitlines(), time.time() - ended.stat().st_mtime


@pytest.mark.parametrize("leads", ["true", "false"])
def test_only_a_leader_hands_over_before_its_agent_stops(tmp_path: Path, leads: str) -> None:
    calls, _ = stopped(tmp_path, f'"leader":"{leads}"')
    assert calls[calls.index("stopped") - 1].endswith("/transfer-leader") == (leads == "true")


@pytest.mark.parametrize("answer", [LEADER, NO_LEADER])
def test_the_pod_stays_for_a_moment_if_the_others_have_a_leader(tmp_path: Path, answer: str) -> None:
    calls, seconds = stopped(tmp_path, answer)
    assert calls[-2:] == ["stopped", QUESTION]
    assert (seconds >= 2) == (answer == LEADER)


def test_a_hand_over_by_grpc_is_not_repeated(tmp_path: Path) -> None:
    calls, _ = stopped(tmp_path, '"leader":"true"\ngrpc-status: 0')
    assert calls[calls.index("stopped") - 1].endswith("OperatorService/TransferLeader")
