"""`make preview` in a shell without a backend, a passphrase or a cluster."""

import re
import subprocess

import pytest

from tests.support.environment import clean_environment
from tests.support.policies import PREVIEW_TIMEOUT_SECONDS
from tests.support.stack import PROJECT_DIR


def test_make_preview_passes_the_committed_stack_prod() -> None:
    if not (PROJECT_DIR / ".venv" / "installed").exists():
        pytest.skip("the packages were not installed by make")
    before = {path: path.read_bytes() for path in PROJECT_DIR.glob("Pulumi*.yaml")}
    result = subprocess.run(
        ["make", "preview", "STACK=prod"],
        cwd=PROJECT_DIR,
        env=clean_environment(),
        capture_output=True,
        text=True,
        check=False,
        timeout=PREVIEW_TIMEOUT_SECONDS,
    )
    assert result.returncode == 0, result.stdout + result.stderr
    assert "Preview of stack prod: passed" in result.stdout
    assert re.search(r"\n\d+ to create; policy pack consul-cluster ", result.stdout)
    assert {path: path.read_bytes() for path in PROJECT_DIR.glob("Pulumi*.yaml")} == before
