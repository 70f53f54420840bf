"""A new clone of this repository, used as its README says."""

import json
import shutil
import subprocess
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from tests.support.consul import Consul
from tests.support.environment import clean_environment
from tests.support.releases import copy_working_tree
from tests.support.stack import PROJECT_DIR, Stack
from tools import toolchain


@dataclass
class Clone:
    """A checkout, and the environment of a user who has Pulumi, a backend, a passphrase, kubectl and a cluster."""

    folder: Path
    environment: dict[str, str]

    def run(self, *command: str, check: bool = True) -> str:
        """Return what a command prints, in one line. It must fail if `check` is false."""
        result = subprocess.run(
            command, cwd=self.folder, env=self.environment, stdin=subprocess.DEVNULL, capture_output=True, text=True
        )
        printed = result.stdout + result.stderr
        assert (result.returncode == 0) is check, printed
        return " ".join(printed.split())

    def pulumi(self, *arguments: str, check: bool = True) -> str:
        return self.run("pulumi", *arguments, "--stack", "dev", check=check)

    def changed_lines(self) -> list[str]:
        """Return the lines that differ from the commit, and the files that Git neither has nor ignores."""
        commands = (("diff", "--unified=0"), ("ls-files", "--others", "--exclude-standard"))
        diff, new = (subprocess.check_output(["git", *each], cwd=self.folder, text=True) for each in commands)
        return [
            *(line for line in diff.splitlines() if line[0] in "+-" and line[1:3] not in ("++", "--")),
            *new.split(),
        ]

    def outputs(self) -> dict[str, Any]:
        command = ["pulumi", "stack", "output", "--json", "--show-secrets", "--stack", "dev"]
        return json.loads(subprocess.check_output(command, cwd=self.folder, env=self.environment))

    def consul(self) -> Consul:
        outputs = self.outputs()
        return Consul(Path(self.environment["KUBECONFIG"]), outputs["namespace"], outputs["managementToken"])

    def as_stack(self, folder: Path, project: Path) -> Stack:
        """Return the stack dev with a copy of its settings in `folder`, and with the program of `project`."""
        backend = Path(self.environment["PULUMI_BACKEND_URL"].removeprefix("file://"))
        stack = Stack(folder, "dev", Path(self.environment["KUBECONFIG"]), project, backend, exists=True)
        stack.environment["PULUMI_CONFIG_PASSPHRASE"] = self.environment["PULUMI_CONFIG_PASSPHRASE"]
        shutil.copy(self.folder / "Pulumi.dev.yaml", stack.settings_file)
        stack.read_settings()
        return stack


def cloned(parent: Path, kubeconfig: Path, *, installed: bool = True) -> Clone:
    """Return a clone of the working tree. If not `installed`, it has no Python packages yet."""
    folder, backend = parent / "clone", parent / "backend"
    backend.mkdir()
    copy_working_tree(folder)
    environment = clean_environment() | toolchain.pulumi_environment()
    environment.pop("PYTHONPATH", None)
    environment |= {
        "PATH": f"{toolchain.binary('kubectl').parent}:{environment['PATH']}",
        "KUBECONFIG": str(kubeconfig),
        "PULUMI_BACKEND_URL": f"file://{backend}",
        "PULUMI_CONFIG_PASSPHRASE": "the user's own",
        "NO_COLOR": "1",
    }
    clone = Clone(folder, environment)
    clone.run("git", "init")
    clone.run("git", "add", ".")
    if installed:
        (folder / ".venv").symlink_to(PROJECT_DIR / ".venv")
    return clone
