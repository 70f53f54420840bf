"""The structure of the repository: what may import what, and how long a file may be."""

import ast
import re
import subprocess
import sys
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.stack import PROJECT_DIR

PACKAGE = PROJECT_DIR / "components" / "consul_cluster"

# The folders with Python packages that this repository's programs import, and those that each may import.
MAY_IMPORT = {
    "components": {"consul_cluster"},
    "plugin": {"plugin", "consul_cluster"},
    "policy": {"policy", "consul_policies", "consul_cluster"},
    # Benchmarks create stacks with the helpers of the tests.
    "tools": {"tools", "policy", "consul_cluster", "tests"},
}
OWN = {"components", *MAY_IMPORT["tools"], *MAY_IMPORT["plugin"], *MAY_IMPORT["policy"]}

# The parts of the package. Each imports only parts above it.
PARTS = [
    *("identity", "polling", "quorum", "image_references", "consul_versions", "settings", "naming"),
    *("engine", "changes", "cluster", "kubernetes", "trust", "storage"),
    *("consul", "network", "agents", "jobs", "monitoring", "catalog", "mesh", "dns"),
    *("evidence", "outputs", "secret_settings", "live_cluster", "checks", "update_warnings"),
    *("phases", "component", "operations"),
]

# Parts that need nothing of Pulumi but to recognize an output, and the error that it shows without a traceback.
PURE = ["identity", "image_references", "consul_versions", "naming", "quorum", "kubernetes/scripts", "settings"]

# Names that say what a file is in its folder.
CONVENTIONAL = {"__init__.py", "__main__.py", "cli.py", "errors.py"}

MOST_LINES = 400


def sources(folder: Path) -> list[Path]:
    return sorted(folder.rglob("*.py"))


def imported(path: Path) -> Iterator[str]:
    """Yield the full names of the modules that a file imports."""
    for node in ast.walk(ast.parse(path.read_text())):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom) and node.module and not node.level:
            yield node.module
            yield from (f"{node.module}.{alias.name}" for alias in node.names)


@pytest.mark.parametrize("folder", MAY_IMPORT)
def test_folders_import_one_way(folder: str) -> None:
    wrong = {
        f"{path.relative_to(PROJECT_DIR)} imports {root}"
        for path in sources(PROJECT_DIR / folder)
        for module in imported(path)
        if (root := module.partition(".")[0]) in OWN and root not in MAY_IMPORT[folder]
    }
    assert wrong == set()


def test_parts_import_one_way() -> None:
    assert {path.relative_to(PACKAGE).parts[0].removesuffix(".py") for path in sources(PACKAGE)} == {"__init__", *PARTS}
    wrong = {
        f"{path.relative_to(PACKAGE)} imports {module}"
        for number, part in enumerate(PARTS)
        for path in [*sources(PACKAGE / part), *PACKAGE.glob(f"{part}.py")]
        for module in imported(path)
        if module.startswith("consul_cluster.") and module.split(".")[1] in PARTS[number + 1 :]
    }
    assert wrong == set()


def test_the_program_runs_the_code_beside_it(tmp_path: Path) -> None:
    """No package may be installed, or that of another checkout which uses the same virtual environment."""
    for name in ("__main__.py", "components"):
        (tmp_path / name).symlink_to(PROJECT_DIR / name)
    script = (
        "import runpy, sys\ntry: runpy.run_path(sys.argv[1])\nfinally: print(sys.modules['consul_cluster'].__file__)"
    )
    result = subprocess.run([sys.executable, "-c", script, tmp_path], capture_output=True, text=True, check=False)
    assert result.stdout == f"{tmp_path / 'components' / 'consul_cluster' / '__init__.py'}\n"
    assert "project:environment = (not set) cannot be used" in result.stderr


def test_a_python_that_is_too_old_gets_one_line() -> None:
    script = "import sys, pulumi; sys.version_info = (3, 10); import components"
    result = subprocess.run(
        [sys.executable, "-c", script], cwd=PROJECT_DIR, capture_output=True, text=True, check=False
    )
    assert "RunError: Python 3.11 or later is needed" in result.stderr


def test_only_benchmarks_import_from_tests() -> None:
    tools = PROJECT_DIR / "tools"
    users = {
        path.relative_to(tools).parts[0]
        for path in sources(tools)
        for module in imported(path)
        if module.startswith("tests")
    }
    assert users == {"bench"}


@pytest.mark.parametrize("part", PURE)
def test_pure_parts_need_no_pulumi(part: str) -> None:
    files = [*sources(PACKAGE / part), *PACKAGE.glob(f"{part}.py")]
    assert files
    used = {module for path in files for module in imported(path) if module.startswith("pulumi")}
    assert used <= {"pulumi", "pulumi.Output", "pulumi.RunError"}


def test_only_the_engine_uses_the_internals_of_pulumi() -> None:
    internals = re.compile(r"pulumi\.runtime\b(?!\.is_dry_run)|pulumi\.UNKNOWN|\.future\(|PULUMI_OPTION")
    files = [PROJECT_DIR / "__main__.py", *sources(PACKAGE), *sources(PROJECT_DIR / "plugin")]
    assert {path.parent for path in files if internals.search(path.read_text())} == {PACKAGE / "engine"}


@pytest.mark.parametrize(
    ("pattern", "files"),
    [
        (r"\bsubprocess\b", {"provider_kubectl.py", "terminal.py"}),
        (r"\bDeployment\(", {"deployments.py"}),
        (r"monotonic\(\) [<>]", {"polling.py"}),
    ],
    ids=["other programs", "Deployments", "waits"],
)
def test_the_package_uses_its_helpers(pattern: str, files: set[str]) -> None:
    assert {path.name for path in sources(PACKAGE) if re.search(pattern, path.read_text())} == files


def test_the_command_starts_without_the_sdks_of_providers() -> None:
    script = "import sys, consul_cluster.operations.cli; print([m for m in sys.modules if m.startswith('pulumi_')])"
    assert subprocess.check_output([sys.executable, "-c", script], text=True) == "[]\n"


def test_tests_do_not_import_other_tests() -> None:
    allowed = re.compile(r"tests\.(support|preview\.policy_programs)\b")
    wrong = {
        f"{path.relative_to(PROJECT_DIR)} imports {module}"
        for path in sources(PROJECT_DIR / "tests")
        for module in imported(path)
        if module.startswith("tests.") and not allowed.match(module)
    }
    assert wrong == set()


def test_a_name_stands_for_one_file() -> None:
    names = Counter(
        path.name
        for folder in MAY_IMPORT
        for pattern in ("*.py", "*.sh")
        for path in (PROJECT_DIR / folder).rglob(pattern)
        if path.name not in CONVENTIONAL
    )
    assert {name for name, count in names.items() if count > 1} == set()


def test_files_are_short() -> None:
    long = {
        str(path.relative_to(PROJECT_DIR)): lines
        for folder in (*MAY_IMPORT, "tests")
        for path in sources(PROJECT_DIR / folder)
        if (lines := len(path.read_text().splitlines())) > MOST_LINES
    }
    assert long == {}
