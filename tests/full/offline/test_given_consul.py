"""CONSUL_BINARY puts another real Consul into the image that tests run."""

import subprocess
import sys
from pathlib import Path

from tests.support.environment import clean_environment
from tests.support.stack import PROJECT_DIR
from tools import toolchain
from tools.devcluster.loaded_images import archive_contents
from tools.toolchain.parts import PREVIOUS_CONSUL_VERSION


def run_toolchain(consul: Path, cache: Path, *arguments: str) -> subprocess.CompletedProcess[str]:
    environment = clean_environment() | {"CONSUL_BINARY": str(consul), "CONSUL_CLUSTER_CACHE": str(cache)}
    command = [sys.executable, "-m", "tools.toolchain.cli", *arguments]
    return subprocess.run(command, cwd=PROJECT_DIR, env=environment, capture_output=True, text=True, check=False)


def test_the_image_has_the_given_consul_under_its_version_alone(tmp_path: Path) -> None:
    (tmp_path / "parts").mkdir()
    for part in map(toolchain.part_folder, ("debian", "curl", "jq")):
        (tmp_path / "parts" / part.name).symlink_to(part)
    given = toolchain.binary("consul-previous")
    built = run_toolchain(given, tmp_path, "build", "consul-image")
    assert built.returncode == 0, built.stderr
    program = run_toolchain(given, tmp_path, "path", "consul").stdout.strip()
    assert f"v{PREVIOUS_CONSUL_VERSION}" in subprocess.check_output([program, "version"], text=True)
    archive = Path(run_toolchain(given, tmp_path, "consul-image").stdout.strip())
    tags = {name.rpartition(":")[2] for name in archive_contents(archive)}
    assert tags == {PREVIOUS_CONSUL_VERSION}


def test_a_file_that_is_no_consul_is_named(tmp_path: Path) -> None:
    for given in (tmp_path / "consul.zip", tmp_path, Path("/bin/true")):
        result = run_toolchain(given, tmp_path, "status")
        assert (result.returncode, result.stderr.partition(" that ")[0]) == (
            1,
            f"CONSUL_BINARY = {given} is not a Consul",
        )
