"""Print the tables of docs/reference/benchmarks.md: `make bench`, or `python -m tools.bench --only mesh`."""

import tempfile
from enum import StrEnum
from pathlib import Path
from typing import Annotated

import typer
from rich.console import Console

from tests.support.local_kubernetes import local_kubernetes
from tools.bench import (
    bring_up,
    capacity,
    everyday,
    fault_gaps,
    gateway_connections,
    large_mesh,
    make_up,
    previews,
    scores,
    sidecars,
    synced_pods,
    synced_services,
)
from tools.bench.figures import Figure, table


class Part(StrEnum):
    """A benchmark with a table of its own."""

    SCORES = "scores"
    MAKE = "make"
    PREVIEWS = "previews"
    UP = "up"
    EVERYDAY = "everyday"
    FAULTS = "faults"
    MESH = "mesh"
    CONNECTIONS = "connections"
    SERVICES = "services"
    READINESS = "readiness"
    PODS = "pods"
    SIMULATED = "simulated"


_ON_A_CLUSTER = {
    Part.PREVIEWS: previews.measure,
    Part.UP: bring_up.measure,
    Part.EVERYDAY: everyday.measure,
    Part.FAULTS: fault_gaps.measure,
    Part.MESH: sidecars.measure,
    Part.CONNECTIONS: gateway_connections.measure,
    Part.SERVICES: synced_services.measure,
    Part.READINESS: synced_pods.measure,
    Part.PODS: capacity.real_pods,
    Part.SIMULATED: large_mesh.measure,
}


def main(
    rounds: Annotated[int, typer.Option(help="How often to measure each figure.")] = 5,
    cold: Annotated[bool, typer.Option(help="Also build everything once with an empty cache.")] = False,
    only: Annotated[list[Part] | None, typer.Option(help="Measure only this part. Can be repeated.")] = None,
) -> None:
    """Measure everything in one run, because ratios depend less on the machine's speed than figures do."""
    console, parts = Console(), only or [*Part]
    figures: dict[Part, list[Figure]] = {}
    with tempfile.TemporaryDirectory() as folder:
        if Part.SCORES in parts:
            figures[Part.SCORES] = scores.measure(Path(folder) / "scores", console)
        if Part.MAKE in parts:
            figures[Part.MAKE] = make_up.measure(Path(folder) / "make", cold, console)
        with local_kubernetes("bench", Path(folder) / "devcluster") as cluster:
            for part, measure in _ON_A_CLUSTER.items():
                if part in parts:
                    for figure in measure(Path(folder) / part, cluster, rounds, console):
                        console.print(*filter(None, figure.row()), sep=" | ", soft_wrap=True)
                        figures.setdefault(part, []).append(figure)
    for part, measured in figures.items():
        print(f"\nPart `{part}`:\n\n{table(measured)}")


typer.run(main)
