"""The example's stack, which its test creates and destroys."""

import os

import pytest

from tests.support.fixtures import cluster
from tests.support.stack import PROJECT_DIR, Stack
from tools import toolchain


@pytest.fixture(scope="package")
def stack(cluster, tmp_path_factory):
    stack = Stack(tmp_path_factory.mktemp("yaml"), kubeconfig=cluster.kubeconfig, project=PROJECT_DIR / "examples/yaml")
    stack.environment["PATH"] += f"{os.pathsep}{toolchain.binary('pulumi-language-yaml').parent}"
    stack.environment["VIRTUAL_ENV"] = str(PROJECT_DIR / ".venv")
    return stack
