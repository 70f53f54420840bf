"""The part of the pre-flight check that compares versions of Consul, with a fake `consul`."""

import json
from pathlib import Path

import pytest

from consul_cluster.basics.image_references import oldest_source, tag_version
from consul_cluster.resources.jobs import SCRIPTS
from tests.support.image import functions_of, run_in_image
from tests.support.scripts import write_program

SCRIPT = functions_of(SCRIPTS / "preflight.sh") + 'check_version "$0"'


def check(folder: Path, declared: str, running: str) -> tuple[int, str]:
    """Return the exit code and the output for the version of the image, and those of the servers."""
    write_program(folder, "consul", f"echo '{json.dumps({'Version': declared})}'")
    servers = json.dumps([{"version": each} for each in running.split(" ")])
    oldest = ".".join(map(str, oldest_source(tag_version(f"consul:{declared}"))))
    return run_in_image(folder, ["sh", "-c", SCRIPT, servers], {"OLDEST_SOURCE": oldest})


@pytest.mark.parametrize(
    ("declared", "running"),
    [
        ("1.22.6", "1.22.6 1.22.6 1.22.6"),
        ("1.22.6", "1.22.5 1.22.5 1.22.5"),
        ("1.22.6", "1.21.0 1.20.0 1.20.0"),
        ("1.22.6+ent", "1.22.6+ent 1.22.6+ent 1.22.6+ent"),
        ("2.0.0", "1.22.6 1.22.6 1.22.6"),
        # A failed upgrade is taken back.
        ("1.22.5", "1.22.5 1.22.5 1.22.6"),
        ("1.9.17", "1.9.17 1.9.17 1.10.0"),
    ],
)
def test_supported_changes_are_allowed(tmp_path: Path, declared: str, running: str) -> None:
    assert check(tmp_path, declared, running) == (0, "")


@pytest.mark.parametrize(
    ("declared", "running", "said"),
    [
        ("1.22.5", "1.22.5 1.22.6 1.22.6", "2 of 3 servers run Consul 1.22.6, and 1.22.5 may not be able"),
        ("1.9.17", "1.10.0", "1 of 1 servers run Consul 1.10.0"),
        ("1.22.6", "1.22.6 1.22.6 1.19.9", "Consul 1.19.9 runs. It cannot be upgraded to 1.22.6 in one step"),
        ("2.1.0", "1.21.0 1.21.0 1.21.0", "set image to a version between them"),
        ("1.22.6", "", "Autopilot does not say"),
    ],
)
def test_other_changes_are_refused(tmp_path: Path, declared: str, running: str, said: str) -> None:
    code, printed = check(tmp_path, declared, running)
    assert code == 1
    assert said in printed
