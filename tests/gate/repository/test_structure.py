"""What import-linter cannot check: the core's words, and what a program loads. pyproject.toml has the layers."""

import re
import subprocess
import sys
from pathlib import Path

from pydantic.alias_generators import to_camel

from consul_cluster.all_settings import Settings
from consul_cluster.settings import CoreSettings
from tests.support.stack import PROJECT_DIR

PACKAGE = PROJECT_DIR / "components" / "consul_cluster"
OUTSIDE_THE_CORE = {"addons", "cli", "policy", "all_settings.py", "args.py", "__init__.py"}


def test_the_core_names_no_add_on() -> None:
    # The other settings of add-ons have the names of things in Consul, or in format 2 of the record.
    fields = Settings.model_fields.keys() - CoreSettings.model_fields.keys() - {"peers", "intentions", "monitoring"}
    words = re.compile(
        "|".join(["mesh|envoy|gateway|teams", *(rf"\b{name}\b|{to_camel(name)}" for name in fields)]), re.I
    )
    files = [path for path in PACKAGE.rglob("*") if path.suffix in (".py", ".sh", ".md")]
    core = [path for path in files if path.relative_to(PACKAGE).parts[0] not in OUTSIDE_THE_CORE]
    assert PACKAGE / "phases.py" in core
    # The web UI belongs to the core, and so does its route through Kubernetes' Gateway API.
    texts = {
        path: re.sub(r"ui_gateway|uiGateway|\bGateway\b|gateway\.networking", "", path.read_text()) for path in core
    }
    assert [f"{path.name}: {word}" for path, text in texts.items() for word in words.findall(text)] == []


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


def test_the_command_starts_without_the_sdks_of_providers() -> None:
    script = "import sys, consul_cluster.cli.commands; print([m for m in sys.modules if m.startswith('pulumi_')])"
    assert subprocess.check_output([sys.executable, "-c", script], text=True) == "[]\n"


def test_only_the_engine_uses_the_internals_of_pulumi() -> None:
    internals = re.compile(r"pulumi\.runtime\b(?!\.is_dry_run)|pulumi\.UNKNOWN|\.future\(|PULUMI_OPTION")
    files = [PROJECT_DIR / "__main__.py", *PACKAGE.rglob("*.py"), *(PROJECT_DIR / "plugin").rglob("*.py")]
    assert {path.parent for path in files if internals.search(path.read_text())} == {PACKAGE / "engine"}


def test_kubectl_reads_no_raw_path() -> None:
    """Up to version 1.33, `kubectl get --raw` drops the path of the server's URL, and so can ask another cluster."""
    assert [path.name for path in PACKAGE.rglob("*.py") if re.search(r"""["']--raw""", path.read_text())] == []
