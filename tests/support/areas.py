"""The areas of tests/areas.toml. This module needs only Python's standard library."""

import sys
import tomllib
from collections.abc import Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase
from pathlib import Path

_TESTS = Path(__file__).parents[1]

DEPTHS = {
    "mission": "what `make test` runs",
    "gate": "what CI runs after `make test`",
    "full": "every feature in depth",
    "deep": "a long outage, a killed rotation, a second Kubernetes, and the emulated machine",
}


@dataclass(frozen=True)
class Area:
    """A table of tests/areas.toml, which explains the fields."""

    about: str
    tests: Sequence[str] = ()
    marked: Sequence[str] = ()
    depth: str = "full"
    parts: Sequence[str] = ()
    workers: int = 1
    alone: bool = False

    @property
    def paths(self) -> list[str]:
        """Return the files and folders from which pytest collects the area's tests."""
        found = {path for entry in (*self.tests, *self.marked) for path in _TESTS.glob(entry.replace("*", "**/*"))}
        return sorted(str(path.relative_to(_TESTS.parent)) for path in found)

    @property
    def needs_cluster(self) -> bool:
        return any(entry.startswith("e2e/") for entry in (*self.tests, *self.marked))


AREAS = {name: Area(**table) for name, table in tomllib.loads((_TESTS / "areas.toml").read_text()).items()}


def area_of(file: str) -> str | None:
    """Return the area whose longest entry in `tests` matches a file, such as tests/e2e/test_dns.py."""
    entries = [(len(entry), name, entry) for name, area in AREAS.items() for entry in area.tests]
    matching = [(length, name) for length, name, entry in entries if fnmatchcase(file, f"tests/{entry}*")]
    return max(matching)[1] if matching else None


def chosen(value: str) -> list[str]:
    """Return the areas that a value of AREA names. Exit with the list of areas if it names none, or an unknown one."""
    groups = {depth: [name for name, area in AREAS.items() if area.depth == depth] for depth in DEPTHS}
    groups["all"] = [name for name in AREAS if name not in groups["deep"]]
    names = value.lower().replace(",", " ").split()
    if not names or not {*names} <= {*AREAS, *groups}:
        about = {name: area.about for name, area in AREAS.items()} | DEPTHS | {"all": "every depth but `deep`"}
        listed = "".join(f"  {name:23}{text}\n" for name, text in about.items())
        sys.exit(f"{listed}AREA = {value or '(not set)'} cannot be used; allowed: names from this list, with commas")
    return [*dict.fromkeys(area for name in names for area in groups.get(name, [name]))]
