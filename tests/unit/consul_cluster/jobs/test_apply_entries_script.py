"""How the script for config entries handles failures, with fake programs. tests/preview has a real Consul."""

import subprocess
from pathlib import Path

from consul_cluster.consul.mesh_entries import entries_file
from consul_cluster.jobs import SCRIPTS
from consul_cluster.jobs.acl_job import entries_environment
from consul_cluster.kubernetes.scripts import read_script
from tests.support.graph import development
from tests.support.scripts import fake_clock, write_program

SCRIPT = "set -u\n" + read_script(SCRIPTS / "management_token.sh", SCRIPTS / "apply_entries.sh")
SECRET = "5ec4e700-0000-4000-8000-000000000000"  # noqa: S105 - a made-up token
WRITE = "*PUT*https://consul/*"


def run(folder: Path, *, declared: bool = True, failing: str = "none", times: int = 99) -> tuple[int, str, list[str]]:
    """Return exit code, output and calls of the script. The first calls of curl that match `failing` fail."""
    calls, failures = folder / "calls", folder / "failures"
    write_program(folder, "consul", f'echo "consul $*" >>{calls}; [ "$1" != agent ] || exec /bin/sleep 30')
    write_program(
        folder,
        "curl",
        f'echo "curl $*" >>{calls}; case "$*" in *@-*) cat >/dev/null;; esac\n'
        f'case "$*" in {failing}) echo >>{failures}\n'
        f'[ "$(wc -l <{failures})" -gt {times} ] || {{ echo "No cluster leader 500"; exit; }};; esac\n'
        'case "$*" in *pretty) echo "[]";; *) printf "true 200";; esac',
    )
    fake_clock(folder)
    (folder / "management").mkdir()
    (folder / "management" / "token").write_text(SECRET)
    settings = development(intentions={"db": ["web"]})
    if declared:
        (folder / "entries").write_text(entries_file(settings))
    environment = entries_environment(settings) | {
        "PATH": f"{folder}:/usr/bin:/bin",
        "TMPDIR": str(folder),
        "ENTRIES": str(folder / "entries"),
        "ENTRIES_TIMEOUT": "5",
        "MANAGEMENT_DIR": str(folder / "management"),
        "CONSUL_HTTP_ADDR": "https://consul",
        "CONSUL_CACERT": "ca.pem",
    }
    result = subprocess.run(["sh", "-c", SCRIPT], env=environment, capture_output=True, text=True, check=False)
    assert result.stderr == ""
    assert SECRET not in result.stdout + calls.read_text()
    return result.returncode, result.stdout, calls.read_text().splitlines()


def test_without_entries_no_agent_starts(tmp_path: Path) -> None:
    code, _, calls = run(tmp_path, declared=False)
    assert (code, [call.split()[:2] for call in calls]) == (0, [["consul", "acl"], ["curl", "--silent"]])


def test_a_write_is_repeated_after_an_election(tmp_path: Path) -> None:
    assert run(tmp_path, failing=WRITE, times=1)[:2] == (0, "The config entries are in place\n")


def test_a_lasting_failure_names_the_entry(tmp_path: Path) -> None:
    said = "The config entries are not in place after 5 s:\nCannot write service-intentions/db: No cluster leader\n"
    assert run(tmp_path, failing=WRITE)[:2] == (1, said)


def test_nothing_is_written_without_the_temporary_agent(tmp_path: Path) -> None:
    code, said, calls = run(tmp_path, failing="*trial.sock*")
    assert code == 1
    assert "The temporary agent that validates them does not start" in said
    assert not [call for call in calls if "PUT" in call]
