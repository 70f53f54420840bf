"""The areas of tests/areas.toml, and the command that runs them: `python -m tests.support.areas NAME …`."""

import subprocess
import sys
import time
import tomllib
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from xml.etree import ElementTree

_PROJECT_DIR = Path(__file__).parents[2]
_RESULTS = _PROJECT_DIR / ".state" / "test-results"

# In a broken cluster, each remaining test would wait for its time limit.
_MOST_FAILURES = 5


@dataclass(frozen=True)
class Area:
    """A table of tests/areas.toml, which explains the fields."""

    about: str
    tests: Sequence[str]
    parts: Sequence[str] = ()
    workers: int = 1

    @property
    def paths(self) -> list[str]:
        return sorted({f"tests/{entry.partition(' ')[0]}" for entry in self.tests})

    @property
    def needs_cluster(self) -> bool:
        return any(entry.startswith("e2e/") for entry in self.tests)


AREAS = {name: Area(**table) for name, table in tomllib.loads((_PROJECT_DIR / "tests/areas.toml").read_text()).items()}


def entries_of(test: str) -> list[tuple[str, str]]:
    """Return the area and the text of the longest entries that match a test's ID. There must be exactly one."""

    def matches(entry: str) -> bool:
        path, _, text = entry.partition(" ")
        return test.startswith(f"tests/{path}") and text in test

    found = [(key, entry) for key, area in AREAS.items() for entry in area.tests if matches(entry)]
    return [(key, entry) for key, entry in found if len(entry) == max(len(other) for _, other in found)]


def chosen(value: str) -> list[str]:
    """Return the areas that a value of AREA names. Exit with the list of areas if it names none, or an unknown one."""
    names = value.lower().replace(",", " ").split()
    if not names or not {*names} <= {*AREAS, "all"}:
        listed = "".join(f"\n  {name:17}{area.about}" for name, area in AREAS.items())
        sys.exit(f"AREA = {value or '(not set)'} cannot be used; allowed: all, or some of these, with commas:{listed}")
    return [*AREAS] if "all" in names else [*dict.fromkeys(names)]


def _python(*arguments: str) -> bool:
    """Run a module, and return whether it succeeded. At Ctrl-C, wait until it has removed its clusters."""
    with subprocess.Popen([sys.executable, "-m", *arguments], cwd=_PROJECT_DIR) as process:
        try:
            return process.wait() == 0
        except KeyboardInterrupt:
            print("\nStopping: waiting until the tests have removed what they started.", flush=True)
            process.wait()
            sys.exit(130)


def _run(name: str) -> tuple[bool, str]:
    """Run an area. Return whether it passed, and its line of the summary."""
    area, results, started = AREAS[name], _RESULTS / f"{name}.xml", time.monotonic()
    print(f"\nArea {name}: {area.about}", flush=True)
    results.unlink(missing_ok=True)
    options = [f"--area={name}", f"--junitxml={results}", "--durations=10"]
    if area.needs_cluster:
        options += ["--verbose", f"--maxfail={_MOST_FAILURES}"]
    if area.workers > 1:
        options += [f"--numprocesses={area.workers}", "--dist=loadfile"]
    passed = _python("pytest", *area.paths, *options)
    minutes = (time.monotonic() - started) / 60
    return passed, f"{name:17}{'passed' if passed else 'FAILED'} {minutes:5.1f} min  {_counts(results)}"


def _counts(results: Path) -> str:
    if not results.exists():
        return "no results"
    (suite,) = ElementTree.parse(results).iter("testsuite")  # noqa: S314 - pytest has just written it
    return ", ".join(f"{kind}: {suite.get(kind)}" for kind in ("tests", "failures", "errors", "skipped"))


def main(value: str) -> bool:
    """Build what the areas need, run each of them, and print a summary. Return whether all passed."""
    names = chosen(value)
    parts = [part for name in names for part in AREAS[name].parts]
    if any(AREAS[name].needs_cluster for name in names):
        parts += ["cluster", "engine"]
    if parts and not _python("tools.toolchain.cli", "build", *parts):
        return False
    passed, lines = zip(*map(_run, names), strict=True)
    print("", *lines, sep="\n")
    return all(passed)


if __name__ == "__main__":
    sys.exit(not main(" ".join(sys.argv[1:])))
