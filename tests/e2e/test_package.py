"""The installed package creates a real cluster from another project, and its command operates it."""

import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.consul import Consul
from tests.support.installed_package import VERSION, install, released, write_project
from tests.support.stack import Stack
from tools.devcluster.local_kubernetes import LocalKubernetes

NAMESPACE = "package"

PROGRAM = f"""
import pulumi
from consul_cluster import ConsulCluster, Settings

settings = Settings(
    environment="development", namespace="{NAMESPACE}", storage_nodes=("node-1",), server_replicas=1, client_replicas=1
)
cluster = ConsulCluster("consul", settings)

pulumi.export("managementToken", cluster.management_token)
"""


@pytest.fixture(scope="module")
def virtualenv(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Return a virtual environment with the package, from a release in a Git repository."""
    repository = released(tmp_path_factory.mktemp("repository"))
    virtualenv = tmp_path_factory.mktemp("package") / "venv"
    install(f"git+file://{repository}@v{VERSION}", virtualenv)
    return virtualenv


@pytest.fixture(scope="module")
def another(cluster: LocalKubernetes, virtualenv: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Stack]:
    """Yield the updated stack of another project."""
    folder = tmp_path_factory.mktemp("another")
    project = write_project(folder / "project", virtualenv, PROGRAM)
    stack = Stack(folder / "stack", kubeconfig=cluster.kubeconfig, project=project)
    stack.up()
    yield stack
    stack.pulumi("destroy", "--yes", "--skip-preview")


def test_the_cluster_is_healthy(another: Stack) -> None:
    consul = Consul(another.kubeconfig, NAMESPACE, another.outputs()["managementToken"])
    consul.wait_healthy(servers=1, clients=1)


def test_the_installed_command_finds_the_cluster(another: Stack, virtualenv: Path) -> None:
    command = [virtualenv / "bin" / "consul-cluster", "status", another.name]
    result = subprocess.run(
        command, cwd=another.folder, env=another.environment, capture_output=True, text=True, check=False
    )
    assert "No problems" in result.stdout, result.stdout + result.stderr
