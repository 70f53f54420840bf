"""Run areas of tests/areas.toml side by side, and skip those that have passed: docs/reference/testing.md."""

import argparse
import re
import subprocess
import sys
import time
from collections.abc import Sequence
from contextlib import nullcontext
from dataclasses import dataclass
from pathlib import Path

from tests.support import results
from tests.support.areas import AREAS, chosen
from tests.support.results import Result

_PROJECT_DIR = Path(__file__).parents[2]
_RESULTS = _PROJECT_DIR / ".state" / "test-results"

# In a broken cluster, each remaining test would wait for its time limit.
_MOST_FAILURES = 5

# A process with this niceness gets a third as much processor time as others, so it never starves.
_NICENESS = 5

# Two cores carry two clusters.
_JOBS = 2

_PROGRESS_SECONDS = 30


@dataclass(frozen=True)
class _Running:
    """An area's pytest, and the fingerprint at its start. It writes to `log`, or else to the terminal."""

    process: subprocess.Popen[bytes]
    version: str
    started: float
    log: Path | None

    def progress(self) -> str:
        shares = re.findall(r"\[ *(\d+)%\]", self.log.read_text(errors="replace")) if self.log else []
        return f"{shares[-1] if shares else 0}% after {(time.monotonic() - self.started) / 60:.1f} min"


def next_area(waiting: Sequence[str], running: Sequence[str], jobs: int) -> str | None:
    """Return the area that may start now, if any. Areas that need the machine `alone` come last."""
    if len(running) >= jobs or any(AREAS[name].alone for name in running):
        return None
    # Areas with a cluster come first, because they mostly wait.
    allowed = [name for name in waiting if not (running and AREAS[name].alone)]
    return min(allowed, key=lambda name: (AREAS[name].alone, not AREAS[name].needs_cluster), default=None)


def _start(name: str, *, shared: bool) -> _Running:
    area, log = AREAS[name], _RESULTS / f"{name}.log" if shared else None
    for suffix in ("json", "log", "xml"):
        (_RESULTS / f"{name}.{suffix}").unlink(missing_ok=True)
    print(f"Area {name}: {area.about}{f' ({log.relative_to(_PROJECT_DIR)})' if log else ''}", flush=True)
    command = [sys.executable, "-m", "pytest", *area.paths, f"--area={name}", "--durations=10"]
    command += [f"--junitxml={_RESULTS / name}.xml"]
    if area.needs_cluster:
        command += ["--verbose", f"--maxfail={_MOST_FAILURES}"]
    elif shared:
        command = ["nice", "-n", str(_NICENESS), *command]
    if area.workers > 1:
        command += [f"--numprocesses={area.workers}", "--dist=loadfile"]
    version = results.fingerprint(_PROJECT_DIR)
    with log.open("w") if log else nullcontext() as output:
        process = subprocess.Popen(command, cwd=_PROJECT_DIR, stdout=output, stderr=output)
    return _Running(process, version, time.monotonic(), log)


def _finish(name: str, running: _Running) -> Result:
    counts = results.counts(_RESULTS / f"{name}.xml")
    tested = counts.get("tests", 0) > counts.get("skipped", 0)
    passed = tested and running.process.returncode == 0
    result = Result(running.version, passed, time.monotonic() - running.started, **counts)
    if results.fingerprint(_PROJECT_DIR) == running.version:
        result.save(_RESULTS / f"{name}.json")
    else:
        print(f"The result of {name} is not saved: a file has changed while it ran, or this is not a Git checkout.")
    if running.log and not passed:
        print(running.log.read_text(errors="replace"))
    if not tested:
        print(f"The area {name} fails, because none of its tests has run.")
    print(results.line(name, result), flush=True)
    return result


def _run(names: Sequence[str], jobs: int) -> dict[str, Result]:
    """Run areas, and return the results of those that have ended. Ctrl-C stops the run."""
    waiting, running, ended = [*names], dict[str, _Running](), dict[str, Result]()
    shared, reported = min(jobs, len(names)) > 1, time.monotonic()
    try:
        while waiting or running:
            while name := next_area(waiting, [*running], jobs):
                waiting.remove(name)
                running[name] = _start(name, shared=shared)
            time.sleep(0.5)
            for name in [name for name, area in running.items() if area.process.poll() is not None]:
                ended[name] = _finish(name, running.pop(name))
            if shared and running and time.monotonic() > reported + _PROGRESS_SECONDS:
                reported = time.monotonic()
                print("  " + "; ".join(f"{name}: {area.progress()}" for name, area in running.items()), flush=True)
    except KeyboardInterrupt:
        # Ctrl-C has reached each pytest too.
        print("\nStopping: waiting until the tests have removed what they started.", flush=True)
        for area in running.values():
            area.process.wait()
    return ended


def _built(names: Sequence[str]) -> bool:
    parts = [part for name in names for part in AREAS[name].parts]
    if any(AREAS[name].needs_cluster for name in names):
        parts += ["cluster", "engine"]
    command = [sys.executable, "-m", "tools.toolchain.cli", "build", *parts]
    return not parts or subprocess.run(command, cwd=_PROJECT_DIR, check=False).returncode == 0


def main(value: str, *, jobs: int, again: bool) -> int:
    """Build what the areas need, run them, and print a summary. Return the exit status."""
    names, version = chosen(value), results.fingerprint(_PROJECT_DIR)
    _RESULTS.mkdir(parents=True, exist_ok=True)
    earlier = {name: results.saved(_RESULTS / f"{name}.json", version) for name in names}
    passed = {name: result for name, result in earlier.items() if result and result.passed and not again}
    if passed:
        print(f"These areas have passed with the same files, and run again only with AGAIN=1: {', '.join(passed)}")
    remaining = [name for name in names if name not in passed]
    if not _built(remaining):
        return 1
    started = time.monotonic()
    ended = dict.fromkeys(names) | passed | _run(remaining, jobs)
    lines = [results.line(name, result) + (" (earlier run)" * (name in passed)) for name, result in ended.items()]
    totals = results.totals(ended, time.monotonic() - started) + " (without the time of earlier runs)" * bool(passed)
    print("", *lines, ", with ".join([totals, *results.variables()]), sep="\n")
    return 130 if None in ended.values() else int(not all(result and result.passed for result in ended.values()))


def _jobs(text: str) -> int:
    if not text.strip():
        return _JOBS
    if not text.strip().isdecimal() or int(text) < 1:
        sys.exit(f"JOBS = {text} cannot be used; allowed: 1 or more")
    return int(text)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("areas", nargs="*")
    parser.add_argument("--jobs", type=_jobs, default="", help="how many areas run at a time")
    parser.add_argument("--again", action="store_true", help="also run the areas that have passed with the same files")
    options = parser.parse_args()
    try:
        sys.exit(main(" ".join(options.areas), jobs=options.jobs, again=options.again))
    except KeyboardInterrupt:
        sys.exit(130)
