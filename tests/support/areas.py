"""The areas of tests/areas.toml, and the command that runs them: `python -m tests.support.areas NAME …`."""

import subprocess
import sys
import time
import tomllib
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import IO
from xml.etree import ElementTree

_PROJECT_DIR = Path(__file__).parents[2]
_RESULTS = _PROJECT_DIR / ".state" / "test-results"

# In a broken cluster, each remaining test would wait for its time limit.
_MOST_FAILURES = 5

# A process with this niceness gets a third as much processor time as others, so it never starves.
_NICENESS = 5


@dataclass(frozen=True)
class Area:
    """A table of tests/areas.toml, which explains the fields."""

    about: str
    tests: Sequence[str]
    parts: Sequence[str] = ()
    workers: int = 1
    shares: bool = False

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


def stages(names: Sequence[str]) -> list[tuple[str | None, list[str]]]:
    """Return the order of a run. Each stage has an area for the background, if any, and areas that run beside it."""
    sharing = [name for name in names if AREAS[name].shares]
    waiting = next((name for name in sharing if AREAS[name].needs_cluster), None)
    beside = [name for name in sharing if waiting and not AREAS[name].needs_cluster]
    return [(name, beside) if name == waiting and beside else (None, [name]) for name in names if name not in beside]


def _python(*arguments: str, yields: bool = False, output: IO[str] | None = None) -> bool:
    """Run a module, and return whether it succeeded. At Ctrl-C, wait until it has removed its clusters.

    If it `yields`, other programs get the processor first.
    """
    command = [*(["nice", "-n", str(_NICENESS)] if yields else []), sys.executable, "-m", *arguments]
    with subprocess.Popen(command, cwd=_PROJECT_DIR, stdout=output, stderr=output) as process:
        try:
            return process.wait() == 0
        except KeyboardInterrupt:
            print("\nStopping: waiting until the tests have removed what they started.", flush=True)
            process.wait()
            sys.exit(130)


def _run(name: str, *, yields: bool = False, output: IO[str] | None = None) -> tuple[bool, str]:
    """Run an area. Return whether it passed, and its line of the summary."""
    area, results, started = AREAS[name], _RESULTS / f"{name}.xml", time.monotonic()
    print(f"\nArea {name}: {area.about}", flush=True, file=output)
    results.unlink(missing_ok=True)
    options = [f"--area={name}", f"--junitxml={results}", "--durations=10"]
    if area.needs_cluster:
        options += ["--verbose", f"--maxfail={_MOST_FAILURES}"]
    if area.workers > 1:
        options += [f"--numprocesses={area.workers}", "--dist=loadfile"]
    passed = _python("pytest", *area.paths, *options, yields=yields, output=output)
    minutes = (time.monotonic() - started) / 60
    return passed, f"{name:17}{'passed' if passed else 'FAILED'} {minutes:5.1f} min  {_counts(results)}"


def _run_stage(background: str | None, names: Sequence[str]) -> list[tuple[bool, str]]:
    """Run areas one after another, beside one that mostly waits for its cluster. Print that one's output last."""
    if background is None:
        return [*map(_run, names)]
    log = _RESULTS / f"{background}.log"
    log.parent.mkdir(parents=True, exist_ok=True)
    print(f"\nArea {background} runs in the background, and writes to {log.relative_to(_PROJECT_DIR)}", flush=True)
    # Ctrl-C reaches its pytest too, and the pool waits for that.
    with log.open("w") as output, ThreadPoolExecutor() as pool:
        running = pool.submit(_run, background, output=output)
        results = [_run(name, yields=True) for name in names]
        print(f"\nWaiting for the area {background}.", flush=True)
        results.append(running.result())
    print(log.read_text(), flush=True)
    return results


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
    started = time.monotonic()
    passed, lines = zip(*(result for stage in stages(names) for result in _run_stage(*stage)), strict=True)
    print("", *lines, f"{'in all':23} {(time.monotonic() - started) / 60:5.1f} min", sep="\n")
    return all(passed)


if __name__ == "__main__":
    try:
        sys.exit(not main(" ".join(sys.argv[1:])))
    except KeyboardInterrupt:
        sys.exit(130)
