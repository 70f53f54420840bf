"""Read the files and folders that the command line names."""

import sys
from collections.abc import Iterable
from contextlib import nullcontext
from pathlib import Path

from consul_cluster.cli.convert.documents import KUSTOMIZATIONS, kustomize_advice
from consul_cluster.cli.convert.outcomes import Note
from consul_cluster.cli.convert.yaml_text import MOST_BYTES
from consul_cluster.cli.terminal import OperationError

# As in `kubectl apply -f FOLDER`. HCL is not converted, but its config entries get a to do.
_SUFFIXES = (".yaml", ".yml", ".json", ".hcl")


def read_files(names: Iterable[str]) -> tuple[dict[str, bytes], list[Note]]:
    """Return the content of each file, and notes on what is not read. Raises OperationError."""
    contents: dict[str, bytes] = {}
    notes: list[Note] = []
    left_bytes = MOST_BYTES
    try:
        for name in names:
            files, skipped = _listed(Path(name)) if name != "-" and Path(name).is_dir() else ([name], [])
            notes += skipped
            for file in (each for each in files if each not in contents):
                with nullcontext(sys.stdin.buffer) if file == "-" else Path(file).open("rb") as stream:
                    contents[file] = stream.read(left_bytes + 1)
                if (left_bytes := left_bytes - len(contents[file])) < 0:
                    limit = f"{MOST_BYTES >> 20} MiB"
                    raise OperationError(f"with {file}, the input is larger than {limit}: convert each namespace alone")
    except OSError as error:
        file = error.filename or "-"
        raise OperationError(f"{file} cannot be read ({error.strerror}): name files with YAML or JSON") from None
    if not contents:
        raise OperationError(f"{notes[0].source}: {notes[0].text}")
    return contents, notes


def _listed(folder: Path) -> tuple[list[str], list[Note]]:
    """Return the YAML, JSON and HCL files of a folder, and notes on what is not read."""
    entries = sorted(folder.iterdir())
    if any(each.name in KUSTOMIZATIONS for each in entries):
        raise OperationError(f"{folder} has a kustomization: {kustomize_advice(folder)}")
    files = [str(each) for each in entries if each.suffix in _SUFFIXES and not each.is_dir()]
    notes = [] if files else [Note(str(folder), "", "the folder has no .yaml, .yml or .json file: name others", False)]
    text = "subfolders are not read: name those that have values or manifests"
    subfolders = (each for each in entries if each.is_dir() and not each.name.startswith("."))
    return files, notes + [Note(str(each), "", text, needs_action=False) for each in subfolders]
