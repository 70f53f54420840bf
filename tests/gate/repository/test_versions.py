"""Values that are written in two places."""

import re
import subprocess
import sys
import tomllib
from collections.abc import Iterable
from importlib.metadata import distributions
from pathlib import Path

import pytest
import yaml
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

from consul_cluster.all_settings import Settings
from consul_cluster.basics.consul_versions import PATCHED
from consul_cluster.basics.identity import LOCAL_DISK_LABELS, LOCAL_IMAGE_LABEL
from consul_cluster.basics.image_references import tag_version
from consul_cluster.engine.stack import OLDEST_ENGINE
from tests.support.stack import PROJECT_DIR
from tools import toolchain
from tools.devcluster import loaded_images
from tools.devcluster.addons import STORAGE_CLASS
from tools.devcluster.node import LOCAL_DISK_LABEL
from tools.toolchain.parts import PROVIDERS, PYTHON_IMAGE


def test_the_default_images_are_maintained_and_tested() -> None:
    assert tag_version(Settings.model_fields["image"].default) >= PATCHED
    assert tag_version(Settings.model_fields["envoy_image"].default)[:2] == tag_version(toolchain.ENVOY_IMAGE)[:2]
    assert f"image: {toolchain.ENVOY_IMAGE}\n" in (PROJECT_DIR / "examples" / "mesh" / "ingress.yaml").read_text()
    assert Settings.model_fields["sync_image"].default == PYTHON_IMAGE
    version = ".".join(map(str, tag_version(PYTHON_IMAGE)))
    assert f"\npython={version}=" in (PROJECT_DIR / "tools/toolchain/conda/conda-python.txt").read_text()


def test_the_provisioners_storage_class_is_that_of_production() -> None:
    production = yaml.safe_load((PROJECT_DIR / "Pulumi.prod.yaml").read_text())
    assert production["config"]["consul-cluster:storageClass"] == STORAGE_CLASS


def test_other_projects_may_have_newer_providers_and_the_plugin_has_the_tested_ones() -> None:
    tested = {f"pulumi-{name}=={version}" for name, version in PROVIDERS.items()}
    ranges = {f"pulumi-{name}>={version},<{int(version.split('.')[0]) + 1}" for name, version in PROVIDERS.items()}
    package = tomllib.loads((PROJECT_DIR / "pyproject.toml").read_text())["project"]["dependencies"]
    plugin = (PROJECT_DIR / "plugin" / "requirements.txt").read_text().splitlines()
    for requirements, expected in ((package, ranges), (plugin, tested)):
        assert {each for each in requirements if each.startswith("pulumi-")} == expected


def test_the_project_and_the_component_need_the_same_pulumi() -> None:
    assert yaml.safe_load((PROJECT_DIR / "Pulumi.yaml").read_text())["requiredPulumiVersion"] == f">={OLDEST_ENGINE}"


def test_the_local_kubernetes_has_the_label_that_the_stack_looks_for() -> None:
    assert dict([LOCAL_DISK_LABEL.split("=")]) == LOCAL_DISK_LABELS
    assert loaded_images.LOCAL_IMAGE_LABEL == LOCAL_IMAGE_LABEL


@pytest.mark.parametrize(("platform", "system", "name"), [("win32", "Windows", "nt"), ("darwin", "Darwin", "posix")])
def test_the_requirements_are_complete_on_other_systems(platform: str, system: str, name: str) -> None:
    def needed(lines: Iterable[str]) -> set[str]:
        machine = {"sys_platform": platform, "platform_system": system, "os_name": name, "extra": ""}
        parsed = map(Requirement, lines)
        return {canonicalize_name(each.name) for each in parsed if not each.marker or each.marker.evaluate(machine)}

    lines = re.findall(r"^(\S+==.*) \\$", (PROJECT_DIR / "requirements.txt").read_text(), re.MULTILINE)
    installed = {canonicalize_name(each.name): each.requires or [] for each in distributions()}
    assert {each for package in needed(lines) for each in needed(installed.get(package, ()))} <= needed(lines)


def test_pip_names_a_python_that_is_too_old(tmp_path: Path) -> None:
    requirements = tmp_path / "requirements.txt"
    requirements.write_text((PROJECT_DIR / "requirements.txt").read_text().replace('< "3.11"', '< "99"'))
    command = [sys.executable, "-m", "pip", "install", "--dry-run", "--no-index", "--requirement", requirements]
    errors = subprocess.run(command, capture_output=True, text=True, check=False).stderr.splitlines()
    (error,) = [line for line in errors if line.startswith("ERROR")]
    assert "Python 3.11 or later is needed" in error


def test_tests_run_with_the_packages_of_the_program() -> None:
    def pinned(file: str) -> set[str]:
        return set(re.findall(r"^\S+==\S+", (PROJECT_DIR / file).read_text(), re.MULTILINE))

    program = pinned("requirements.txt")
    assert "pyyaml" in {package.partition("==")[0] for package in program}
    assert pinned("tools/requirements.txt") < program < pinned("tests/requirements.txt")
