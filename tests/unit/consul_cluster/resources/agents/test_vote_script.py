"""The servers' startup probe in the moments that tests/gate/pods cannot hold, with a fake `curl`."""

import json
from pathlib import Path

import pytest

from consul_cluster.resources.agents import SCRIPTS
from consul_cluster.resources.kubernetes.scripts import shell
from tests.support.autopilot import fake_curl
from tests.support.image import run_in_image

LEADER = {"Leader": True, "LastIndex": 7}


def has_started(
    folder: Path, *watch: str, committed: int = 7, pending: int = 1, voter: bool = True, refuses: str = "false"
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
    files |= {"FORMED_FILE": "formed", "TMPDIR": "."}
    environment = {key: str(folder / name) for key, name in files.items()}
    environment |= {"POD_NAME": "consul-1", "CONSUL_POD_REVISION": "new"}
    code, _ = run_in_image(folder, shell(SCRIPTS / "vote.sh", *watch), environment)
    assert (folder / "voter").exists() is (code == 0 or bool(watch))
    return code == 0


def test_a_server_has_started_when_it_votes_and_has_applied_the_log(tmp_path: Path) -> None:
    assert not has_started(tmp_path, voter=False)
    assert not has_started(tmp_path, committed=0)
    assert not has_started(tmp_path, committed=6)
    assert not has_started(tmp_path, pending=2)
    assert has_started(tmp_path)


def test_a_server_with_a_new_template_must_vote_for_some_time_once(tmp_path: Path) -> None:
    (tmp_path / "formed").touch()
    (tmp_path / "proven-template").write_text("old\n")
    assert not has_started(tmp_path, "60")
    since = tmp_path / "voting-since"
    started = int(since.read_text())
    for seconds, proven in ((30, False), (60, True)):
        since.write_text(str(started - seconds))
        assert has_started(tmp_path, "60") is proven
    since.unlink()
    assert has_started(tmp_path, "60")


@pytest.mark.parametrize("proven", ["old\n", None, ""], ids=["rolling update", "new disk", "full disk"])
def test_a_crash_with_a_new_template_stops_the_rolling_update(tmp_path: Path, proven: str | None) -> None:
    (tmp_path / "formed").touch()
    (tmp_path / "starts").write_text("1\n2\n")
    if proven is not None:
        (tmp_path / "proven-template").write_text(proven)
    assert has_started(tmp_path, "0") is not bool(proven)


@pytest.mark.parametrize(("crashed_after", "started"), [(25, False), (26, True)])
def test_a_crash_just_after_the_watch_counts_too(tmp_path: Path, crashed_after: int, started: bool) -> None:
    (tmp_path / "formed").touch()
    (tmp_path / "proven-template").write_text("old\n")
    assert has_started(tmp_path, "0")
    (tmp_path / "starts").write_text(f"100\n{100 + crashed_after}\n")
    assert has_started(tmp_path, "0") is started


def test_a_new_cluster_is_not_watched(tmp_path: Path) -> None:
    assert has_started(tmp_path, "60")
    (tmp_path / "formed").touch()
    assert has_started(tmp_path, "60")


@pytest.mark.parametrize(("servers", "watched"), [(2, True), (3, False)])
def test_development_watches_the_first_server_of_a_rolling_update(tmp_path: Path, servers: int, watched: bool) -> None:
    (tmp_path / "formed").touch()
    (tmp_path / "bootstrap.json").write_text(json.dumps({"bootstrap_expect": servers}))
    assert has_started(tmp_path, "60", str(tmp_path / "bootstrap.json")) is not watched


@pytest.mark.parametrize(("leader_has_acls", "started"), [("false", True), ('[ -z "$CONSUL_HTTP_TOKEN_FILE" ]', False)])
def test_while_acls_are_enabled_the_agent_knows_no_token(tmp_path: Path, leader_has_acls: str, started: bool) -> None:
    refuses = f'{{ [ "${{url##*/}}" = self ] || {leader_has_acls}; }}'
    assert has_started(tmp_path, committed=0, refuses=refuses) is started
