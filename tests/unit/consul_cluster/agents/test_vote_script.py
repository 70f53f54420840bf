"""The servers' startup probe in the moments that tests/pods cannot hold, with a fake `curl`."""

import json
from pathlib import Path

import pytest

from consul_cluster.agents import SCRIPTS
from consul_cluster.kubernetes.scripts import shell
from tests.support.autopilot import fake_curl
from tests.support.image import run_in_image

LEADER = {"Leader": True, "LastIndex": 7}


def has_started(
    folder: Path, *, committed: int = 7, pending: int = 1, voter: bool = True, refuses: str = "false"
) -> bool:
    """Run the probe. Consul refuses a call if the shell code `refuses` succeeds."""
    for name in ("node-id", "token"):
        (folder / name).write_text("b")
    answers = {
        "*/agent/self": {"Stats": {"raft": {"commit_index": str(committed), "fsm_pending": str(pending)}}},
        "*/raft/configuration": {"Servers": [{"Node": "consul-1", "ID": "b", "Voter": voter}, LEADER]},
    }
    fake_curl(folder, {url: f"echo '{json.dumps(body)}'" for url, body in answers.items()}, f"! {refuses} || exit 22")
    files = {"MANAGEMENT_TOKEN_FILE": "token", "VOTER_FILE": "voter", "NODE_ID_FILE": "node-id"}
    environment = {"POD_NAME": "consul-1"} | {key: str(folder / name) for key, name in files.items()}
    code, _ = run_in_image(folder, shell(SCRIPTS / "vote.sh"), environment)
    assert (folder / "voter").exists() is (code == 0)
    return code == 0


def test_a_server_has_started_when_it_votes_and_has_applied_the_log(tmp_path: Path) -> None:
    assert not has_started(tmp_path, voter=False)
    assert not has_started(tmp_path, committed=0)
    assert not has_started(tmp_path, committed=6)
    assert not has_started(tmp_path, pending=2)
    assert has_started(tmp_path)


@pytest.mark.parametrize(("leader_has_acls", "started"), [("false", True), ('[ -z "$CONSUL_HTTP_TOKEN_FILE" ]', False)])
def test_while_acls_are_enabled_the_agent_knows_no_token(tmp_path: Path, leader_has_acls: str, started: bool) -> None:
    refuses = f'{{ [ "${{url##*/}}" = self ] || {leader_has_acls}; }}'
    assert has_started(tmp_path, committed=0, refuses=refuses) is started
