"""The result of an area, which .state/test-results keeps so that a run can be resumed."""

import hashlib
import json
import os
import subprocess
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass
from pathlib import Path
from uuid import uuid4
from xml.etree import ElementTree

# These variables change which tests run, or which Consul they test.
_VARIABLES = ("PYTEST_ADDOPTS", "CONSUL_BINARY")


@dataclass(frozen=True)
class Result:
    """How an area ended. `version` is the `fingerprint` of what it has tested."""

    version: str
    passed: bool
    seconds: float
    tests: int = 0
    failed: int = 0
    skipped: int = 0

    def save(self, file: Path) -> None:
        file.write_text(json.dumps(asdict(self)))


def variables() -> list[str]:
    """Return those of `_VARIABLES` that are set, as NAME='VALUE'."""
    return [f"{name}={os.environ[name]!r}" for name in _VARIABLES if os.environ.get(name)]


def fingerprint(project: Path) -> str:
    """Return a hash of the files that Git does not ignore, of your own Consul, and of `_VARIABLES`."""
    command = ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"]
    try:
        listed = subprocess.run(command, cwd=project, capture_output=True, text=True, check=True).stdout
    except (OSError, subprocess.CalledProcessError):
        listed = ""
    if not listed:
        return str(uuid4())  # outside a Git checkout, no result is reused
    names = [*sorted(listed.split("\0")), os.environ.get("CONSUL_BINARY", "")]
    files = [name for name in names if (project / name).is_file()]
    hashes = {name: hashlib.sha256((project / name).read_bytes()).hexdigest() for name in files}
    executable = [name for name in files if os.access(project / name, os.X_OK)]
    return hashlib.sha256(json.dumps([hashes, executable, variables()]).encode()).hexdigest()


def saved(file: Path, version: str) -> Result | None:
    """Return the result in a file, if it is one of this version."""
    try:
        result = Result(**json.loads(file.read_text()))
    except (OSError, ValueError, TypeError):
        return None
    return result if result.version == version else None


def counts(report: Path) -> dict[str, int]:
    """Return how many tests have run, failed and been skipped, from pytest's JUnit report."""
    if not report.exists():
        return {}
    cases = [{child.tag for child in case} for case in ElementTree.parse(report).iter("testcase")]  # noqa: S314
    failed = sum(bool(tags & {"failure", "error"}) for tags in cases)
    return {"tests": len(cases), "failed": failed, "skipped": sum("skipped" in tags for tags in cases)}


def line(name: str, result: Result | None) -> str:
    """Return an area's line of the summary."""
    if result is None:
        return f"{name:23}not run"
    return f"{name:23}{'passed' if result.passed else 'FAILED'} {result.seconds / 60:5.1f} min  {_tally([result])}"


def totals(results: Mapping[str, Result | None], seconds: float) -> str:
    """Return the last line of a run."""
    ended = [result for result in results.values() if result]
    passed = sum(result.passed for result in ended)
    verdict = "Passed" if passed == len(results) else "FAILED" if passed < len(ended) else "Stopped"
    return f"{verdict}: {passed} of {len(results)} areas passed, {_tally(ended)}, in {seconds / 60:.1f} min"


def _tally(results: Sequence[Result]) -> str:
    tests, failed, skipped = (sum(getattr(result, key) for result in results) for key in ("tests", "failed", "skipped"))
    return f"{tests} tests, {failed} failed, {skipped} skipped"
