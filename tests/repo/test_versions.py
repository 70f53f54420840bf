"""Values that are written in two places."""

import re
import tomllib

import yaml

from consul_cluster.settings import Settings
from tests.support.stack import PROJECT_DIR
from tools import toolchain
from tools.devcluster.addons import STORAGE_CLASS
from tools.toolchain.parts import DEFAULT_CONSUL_VERSION, PROVIDERS


def test_the_default_images_are_those_that_tests_run_on() -> None:
    assert Settings.model_fields["image"].default == f"hashicorp/consul:{DEFAULT_CONSUL_VERSION}"
    assert Settings.model_fields["envoy_image"].default == toolchain.ENVOY_IMAGE
    assert f"image: {toolchain.ENVOY_IMAGE}\n" in (PROJECT_DIR / "examples" / "mesh" / "ingress.yaml").read_text()


def test_the_provisioners_storage_class_is_that_of_production() -> None:
    production = yaml.safe_load((PROJECT_DIR / "Pulumi.prod.yaml").read_text())
    assert production["config"]["consul-cluster:storageClass"] == STORAGE_CLASS


def test_other_projects_install_the_tested_providers() -> None:
    tested = {f"pulumi-{name}=={version}" for name, version in PROVIDERS.items()}
    package = tomllib.loads((PROJECT_DIR / "pyproject.toml").read_text())["project"]["dependencies"]
    plugin = (PROJECT_DIR / "plugin" / "requirements.txt").read_text().splitlines()
    for requirements in (package, plugin):
        assert {each for each in requirements if each.startswith("pulumi-")} == tested


def test_tests_run_with_the_packages_of_the_program() -> None:
    def pinned(file: str) -> set[str]:
        return set(re.findall(r"^\S+==\S+", (PROJECT_DIR / file).read_text(), re.MULTILINE))

    program = pinned("requirements.txt")
    assert "pyyaml" in {package.partition("==")[0] for package in program}
    assert pinned("tools/requirements.txt") < program < pinned("tests/requirements.txt")
