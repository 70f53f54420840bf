"""The package `consul-cluster` in projects of other teams: released, installed, and used by a program."""

import ast
import re
import subprocess
import sys
import sysconfig
from pathlib import Path
from typing import Any

import yaml
from pydantic.alias_generators import to_camel

from tests.support.releases import copy_working_tree
from tests.support.stack import PROJECT_DIR
from tools.release import write_version

ADDRESS = "github.com/owner/consul"
VERSION = "1.2.0"

DESCRIPTION = "components/README.md"
"""The page that is the package's description."""

# pip downloads and builds packages that its cache does not have yet.
_INSTALL_SECONDS = 600


def released(folder: Path) -> Path:
    """Return a Git repository with this working tree, in which VERSION was released. An ignored file is missing."""
    copy_working_tree(folder)
    write_version(folder, ADDRESS, VERSION)
    commit = ["-c", "user.name=test", "-c", "user.email=test@example.com", "commit", "--quiet", "--message=Release"]
    for command in (["init", "--quiet"], ["add", "."], commit, ["tag", f"v{VERSION}"]):
        subprocess.run(["git", *command], cwd=folder, check=True)
    return folder


def install(requirement: str | Path, virtualenv: Path) -> None:
    """Create a virtual environment, and install the package there. It uses the other packages of this checkout."""
    site_packages = _create(virtualenv)
    # Python searches these packages after those of the virtual environment, and ignores their .pth files, one of which
    # leads to the code of the checkout.
    (site_packages / "others.pth").write_text(sysconfig.get_path("purelib"))
    _pip("--python", virtualenv / "bin" / "python", "install", "--no-deps", "--ignore-installed", requirement)


def _create(virtualenv: Path) -> Path:
    """Create a virtual environment, and return its site-packages."""
    subprocess.run([sys.executable, "-m", "venv", "--without-pip", virtualenv], check=True)
    return Path(sysconfig.get_path("purelib", vars={"base": str(virtualenv)}))


def build_wheel(source: Path, folder: Path) -> Path:
    """Build the package's wheel in `folder`, and return its path."""
    _pip("wheel", "--no-deps", "--wheel-dir", folder, source)
    (wheel,) = folder.glob("*.whl")
    return wheel


def _pip(*arguments: str | Path) -> None:
    command = [sys.executable, "-m", "pip", *arguments]
    # Outside the checkout, whose files Python would find first.
    result = subprocess.run(command, cwd="/", capture_output=True, text=True, check=False, timeout=_INSTALL_SECONDS)
    assert result.returncode == 0, f"pip {' '.join(map(str, arguments))}\n{result.stdout}{result.stderr}"


def documented_program(page: str) -> tuple[str, dict[str, Any]]:
    """Return the Python program on a page that creates a cluster, and its settings as those of a stack."""
    blocks = re.findall(r"^```python\n(.*?)^```", (PROJECT_DIR / page).read_text(), re.DOTALL | re.MULTILINE)
    (program,) = [block for block in blocks if "from consul_cluster import" in block]
    calls = [node for node in ast.walk(ast.parse(program)) if isinstance(node, ast.Call)]
    (settings,) = [call for call in calls if ast.unparse(call.func) == "Settings.from_config"]
    return program, {to_camel(each.arg): ast.literal_eval(each.value) for each in settings.keywords if each.arg}


def write_project(folder: Path, virtualenv: Path, program: str) -> Path:
    """Write a Pulumi project that runs the program in the virtual environment, and has a package `components` too."""
    own = folder / "components"
    own.mkdir(parents=True)
    (own / "__init__.py").write_text('TEAM = "platform"\n')
    (folder / "__main__.py").write_text(f"{program}\nfrom components import TEAM\nassert TEAM == 'platform'\n")
    runtime = {"name": "python", "options": {"virtualenv": str(virtualenv)}}
    (folder / "Pulumi.yaml").write_text(yaml.safe_dump({"name": "platform", "runtime": runtime}))
    return folder
