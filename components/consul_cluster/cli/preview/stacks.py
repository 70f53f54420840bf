"""Find the stack to preview in the backend, or create an empty one. Both have a copy of the settings file."""

import json
import os
import shutil
import tempfile
from collections.abc import Generator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import yaml

from consul_cluster.cli.preview import settings_file
from consul_cluster.cli.terminal import OperationError, run

# For an empty stack without encrypted settings.
_ANY_PASSPHRASE = {"PULUMI_CONFIG_PASSPHRASE": "nothing is encrypted"}


@dataclass(frozen=True)
class Target:
    """A stack, its settings file, the environment of `pulumi`, and a note for the reader of the preview."""

    name: str
    settings: Path
    environment: Mapping[str, str] = field(repr=False)
    note: str = ""
    sources: bytes = field(default=b"", repr=False)
    """The state and the settings file, whose secrets are encrypted. Empty unless the state has such a secret."""


@contextmanager
def target(name: str, project: Path) -> Generator[Target]:
    """Yield the stack in the backend, or else an empty one in a temporary backend."""
    environment = dict(os.environ)
    if not (project / "Pulumi.yaml").is_file():
        raise OperationError(f"{project} has no Pulumi.yaml: run the command in the project's folder, or set --project")
    # In Pulumi Cloud, the name may include the organization.
    stack = name.rpartition("/")[2]
    exists = stack in _stacks(environment, project)
    original = _settings_of(stack, project, exists=exists)
    settings_file.check(original, yaml.safe_load((project / "Pulumi.yaml").read_bytes())["name"])
    with tempfile.TemporaryDirectory(prefix="preview-") as folder:
        # If the file has no encryption salt, even a preview adds one and rewrites the other values.
        settings = Path(shutil.copy(original, folder))
        if exists:
            state = _pulumi("stack", "export", "--stack", name, environment=environment, folder=project)
            # Only a ciphertext makes the state impossible to guess, and so a salt for hashes.
            sources = state.encode() + settings.read_bytes() if '"ciphertext":' in state else b""
            yield Target(name, settings, environment, sources=sources)
        else:
            yield _empty_stack(stack, settings, project, environment)


def _settings_of(stack: str, project: Path, *, exists: bool) -> Path:
    """Return the stack's settings file. Raise OperationError if there is none."""
    settings = project / f"Pulumi.{stack}.yaml"
    if settings.is_file():
        return settings
    if (other := settings.with_suffix(".yml")).exists():
        raise OperationError(f"Pulumi does not read {other.name}: rename it to {settings.name}")
    if exists:
        raise OperationError(f"The stack {stack} has no settings: there is no {settings.name}")
    known = ", ".join(sorted(file.name[len("Pulumi.") : -len(".yaml")] for file in project.glob("Pulumi.*.yaml")))
    raise OperationError(
        f"There is no stack {stack}: neither in the backend nor as {settings.name}. There are settings for: {known}"
    )


def _empty_stack(stack: str, settings: Path, project: Path, environment: Mapping[str, str]) -> Target:
    # `stack init` writes into the settings file beside its Pulumi.yaml, so it runs in a folder of its own.
    backend = settings.with_name("backend")
    backend.mkdir()
    shutil.copy(project / "Pulumi.yaml", backend)
    environment = {**environment, "PULUMI_BACKEND_URL": f"file://{backend}"}
    _pulumi("stack", "init", stack, environment={**environment, **_ANY_PASSPHRASE}, folder=backend)
    if settings_file.without_encryption(settings):
        environment |= _ANY_PASSPHRASE
    return Target(stack, settings, environment, f"The backend has no stack {stack} yet, so everything is new.")


def _stacks(environment: Mapping[str, str], project: Path) -> set[str]:
    """Return the names of the project's stacks in the backend."""
    listed: list[dict[str, Any]] = json.loads(_pulumi("stack", "ls", "--json", environment=environment, folder=project))
    return {str(stack["name"]).rpartition("/")[2] for stack in listed}


def _pulumi(*arguments: str, environment: Mapping[str, str], folder: Path) -> str:
    command = ["pulumi", *arguments, "--non-interactive"]
    return run(command, cwd=folder, env=environment)
