"""The package in another project: installed from Git, it declares the same resources as this repository."""

import re
import shutil
import subprocess
import sys
from email.parser import Parser
from importlib.metadata import packages_distributions
from pathlib import Path
from zipfile import ZipFile

import pytest

from tests.support.installed_package import (
    ADDRESS,
    DESCRIPTION,
    VERSION,
    build_wheel,
    documented_program,
    install,
    released,
    write_project,
)
from tests.support.manifests import planned
from tests.support.releases import working_tree
from tests.support.stack import PROJECT_DIR, Stack


@pytest.fixture(scope="module")
def repository(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Return a repository with a release, and with the build folder of another tool, which has a deleted module."""
    repository = released(tmp_path_factory.mktemp("repository"))
    leftover = repository / "build" / "lib" / "consul_cluster" / "deleted.py"
    leftover.parent.mkdir(parents=True)
    leftover.touch()
    return repository


@pytest.fixture(scope="module")
def wheel(repository: Path, tmp_path_factory: pytest.TempPathFactory) -> Path:
    return build_wheel(repository, tmp_path_factory.mktemp("wheel"))


@pytest.fixture(scope="module")
def virtualenv(repository: Path, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Return a virtual environment with the release."""
    virtualenv = tmp_path_factory.mktemp("package") / "venv"
    install(f"git+file://{repository}@v{VERSION}", virtualenv)
    return virtualenv


def metadata_in(wheel: ZipFile) -> str:
    return wheel.read(f"consul_cluster-{VERSION}.dist-info/METADATA").decode()


def test_the_resources_are_those_of_this_repository(virtualenv: Path, stack: Stack, tmp_path: Path) -> None:
    program, settings = documented_program(DESCRIPTION)
    project = write_project(tmp_path / "project", virtualenv, program)
    stack.configure(settings)
    ours = planned(stack)
    theirs = planned(Stack(tmp_path / "theirs", project=project))
    assert "kubernetes:apps/v1:StatefulSet::consul" in ours
    # The names of the stacks' own resources contain the project.
    assert [name for name in theirs if "urn:" not in name] == [name for name in ours if "urn:" not in name]


def test_the_wheel_has_the_tracked_files_and_one_command(wheel: Path) -> None:
    with ZipFile(wheel) as archive:
        files = {name for name in archive.namelist() if not name.startswith("consul_cluster-")}
        commands = archive.read(f"consul_cluster-{VERSION}.dist-info/entry_points.txt").decode()
    manual = {f"consul_cluster/{page}" for page in working_tree("docs", PROJECT_DIR)}
    assert files == {*working_tree("consul_cluster", PROJECT_DIR / "components"), *manual}
    assert re.findall(r"^\S+", commands, re.MULTILINE) == ["[console_scripts]", "consul-cluster"]


def test_the_dependencies_are_the_imported_packages(wheel: Path) -> None:
    with ZipFile(wheel) as archive:
        sources = [archive.read(name).decode() for name in archive.namelist() if name.endswith(".py")]
        required = re.findall(r"^Requires-Dist: ([\w-]+)", metadata_in(archive), re.MULTILINE)
    imports = re.compile(r"^\s*(?:import|from) (\w+)[\w.]*(?:$| import | as )", re.MULTILINE)
    modules = {name for source in sources for name in imports.findall(source)}
    packages = packages_distributions()
    imported = {packages[name][0].lower() for name in modules - sys.stdlib_module_names - {"consul_cluster"}}
    assert {name.replace("_", "-") for name in imported} == set(required)


def test_the_command_runs(virtualenv: Path) -> None:
    command = virtualenv / "bin" / "consul-cluster"
    assert "status" in subprocess.run([command, "--help"], capture_output=True, text=True, check=True).stdout


def test_links_in_the_metadata_lead_to_files_of_the_release(wheel: Path, repository: Path) -> None:
    with ZipFile(wheel) as archive:
        metadata = Parser().parsestr(metadata_in(archive))
    description = metadata.get_payload()
    assert isinstance(description, str)
    links = re.findall(r"\]\(([^)]+)\)", description)
    links += [url.partition(", ")[2] for url in metadata.get_all("Project-URL", [])]
    own = [link for link in links if ADDRESS in link]
    assert len(own) >= 8
    for link in own:
        path = re.sub(rf"^https://{ADDRESS}(/(blob|tree)/v{VERSION}/|/issues$|$)", "", link)
        assert (repository / path.partition("#")[0]).exists(), link
    assert all(link.startswith("https://") for link in links)
    assert f"git+https://{ADDRESS}@v{VERSION}" in description
    assert "OWNER" not in str(metadata)


def test_the_command_previews_with_the_policies(virtualenv: Path, tmp_path: Path) -> None:
    project = write_project(tmp_path / "project", virtualenv, documented_program(DESCRIPTION)[0])
    stack = Stack(tmp_path / "stack", project=project)
    shutil.copy(stack.settings_file, project)
    command = [virtualenv / "bin" / "consul-cluster", "preview", stack.name, "--comment=comment.md"]
    subprocess.run(command, cwd=project, env=stack.environment, check=True)
    assert "policy pack consul-cluster" in (project / "comment.md").read_text()


TYPED = """
from consul_cluster.args import ResourcesArgsDict
sizes: ResourcesArgsDict = {"requests": {"cpu": 2, "ephemeralStorage": "1Gi"}}
Settings.from_config(server_resources=sizes, client_namespaces=["a", cluster.namespace], intentions={"db": ["web"]})
Settings(extra_volumes=[{"mount_path": "/a", "secret": cluster.secret_name}], access_tokens={"a": {"keys": "read"}})
"""


def test_type_checkers_accept_lists_and_maps_and_find_mistakes(virtualenv: Path, tmp_path: Path) -> None:
    # The types of Pulumi's packages would take mypy half a minute.
    (tmp_path / "mypy.ini").write_text("[mypy]\n[mypy-pulumi_kubernetes.*]\nfollow_imports = skip\n")
    right = documented_program(DESCRIPTION)[0] + TYPED
    mistakes = ["Settings(storage_class=3)", "Settings(storage_klass='a')", "Settings(tolerations=[{'kye': 'a'}])"]
    (tmp_path / "program.py").write_text(right + "\n".join(mistakes))
    for checker, option in (("mypy", "--python-executable"), ("pyright", "--pythonpath")):
        command = [sys.executable, "-m", checker, option, virtualenv / "bin" / "python", "program.py"]
        printed = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False).stdout
        lines = {int(line) - right.count("\n") for line in re.findall(r"program\.py:(\d+):.* error", printed)}
        assert lines == {1, 2, 3}, printed
