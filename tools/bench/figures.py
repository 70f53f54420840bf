"""A measured figure and its comparison."""

import re
import resource
import time
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from statistics import median

COLUMNS = ("what", "result", "baseline", "its result", "ratio", "aim")
"""The headings of the cells in `Figure.row`."""


@dataclass
class Figure:
    """Samples of a measurement, and of its comparison in the same rounds. `aim` is a limit such as `≤ 3`, or text."""

    what: str
    against: str = ""
    aim: str = ""
    unit: str = "s"
    samples: list[float] = field(default_factory=list[float])
    other: list[float] = field(default_factory=list[float])

    def row(self) -> tuple[str, ...]:
        """Return the cells of the figure's row."""

        def cell(samples: list[float]) -> str:
            return f"{float(f'{median(samples):.3g}'):g} {self.unit}" if samples else ""

        ratio = f"{median(self.samples) / median(self.other):.2f}" if self.other else ""
        aim = f"{self.aim} (missed)" if self.missed else self.aim
        return self.what, cell(self.samples), self.against, cell(self.other), ratio, aim

    @property
    def missed(self) -> bool:
        """Return whether the median is above the aim. An aim without a unit applies to the ratio, if there is one."""
        most = re.match(r"≤ ([\d.]+)", self.aim)
        if most is None:
            return False
        is_ratio = self.other and not (self.unit and self.aim.startswith(f"{most[0]} {self.unit}"))
        return median(self.samples) / (median(self.other) if is_ratio else 1) > float(most[1])


def table(figures: Iterable[Figure]) -> str:
    """Return a Markdown table with a row for each figure, and without empty columns."""
    columns = [column for column in zip(COLUMNS, *(each.row() for each in figures), strict=True) if any(column[1:])]
    heading, *rows = (f"| {' | '.join(cell.strip() for cell in row)} |" for row in zip(*columns, strict=True))
    return "\n".join([heading, "|---" * len(columns) + "|", *rows])


def seconds(action: Callable[[], object]) -> float:
    """Return how long an action takes, in seconds."""
    start = time.monotonic()
    action()
    return time.monotonic() - start


def processor_seconds(action: Callable[[], object]) -> float:
    """Return the processor time, in seconds, of the programs that an action runs, and of those that they run."""
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    action()
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime - before.ru_utime + after.ru_stime - before.ru_stime
