"""Two stacks use the namespace `consul` and the StorageClass `standard`, one after the other.

The first file deletes the namespace of the README's cluster. Its stack is then like one in the wrong context.
"""

import re
import shutil

import pytest

from tests.support.consul import Consul
from tests.support.fixtures import cluster
from tests.support.growing_volumes import add_growing_volumes
from tests.support.installed_package import documented_program, install, write_project
from tests.support.stack import PROJECT_DIR, Stack
from tools.devcluster.addons import STORAGE_CLASS

# Their objects are in other namespaces or in none, and an adoption must find them too.
ADD_ONS = {
    "clientNamespaces": ["web"],
    "serviceTokens": ["web"],
    "serviceLogins": ["web/web"],
    "registerPods": True,
    "accessTokens": {"app": {"keys": "read"}},
    "clusterDns": "coredns",
}


@pytest.fixture(scope="package")
def readme(cluster, tmp_path_factory):
    """Return a stack of the README's program, in a project that has installed the package, before its first update."""
    cluster.add_provisioner()
    folder = tmp_path_factory.mktemp("readme")
    install(PROJECT_DIR, folder / "venv")
    program, _ = documented_program("README.md")
    project = write_project(folder / "project", folder / "venv", program)
    stack = Stack(folder / "stack", kubeconfig=cluster.kubeconfig, project=project)
    (command,) = re.findall("`pulumi (config set kubernetes:[^`]+)`", (PROJECT_DIR / "README.md").read_text())
    stack.pulumi(*command.split())
    return stack


@pytest.fixture(scope="package")
def stack(cluster, tmp_path_factory):
    """Return a stack with the settings of Pulumi.prod.yaml and some add-ons, on volumes of 10 GiB that can grow."""
    cluster.kubectl.run("delete", "storageclass", STORAGE_CLASS, "--ignore-not-found")
    add_growing_volumes(cluster, STORAGE_CLASS, 10 * 1024)
    folder = tmp_path_factory.mktemp("production")
    shutil.copy(PROJECT_DIR / "Pulumi.prod.yaml", folder / "Pulumi.production.yaml")
    stack = Stack(folder, "production", cluster.kubeconfig)
    stack.read_settings()
    stack.configure(stack.settings | ADD_ONS)
    stack.up()
    return stack


@pytest.fixture
def consul(cluster, stack):
    consul = Consul(cluster.kubeconfig, "consul", stack.outputs()["managementToken"])
    consul.wait_healthy()
    return consul
