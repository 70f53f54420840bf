"""Other projects create clusters: the README's program in Python, and the example in YAML."""

import os
import re

from tests.support.consul import Consul
from tests.support.installed_package import documented_program, install, write_project
from tests.support.policies import PACK
from tests.support.stack import PROJECT_DIR, Stack
from tools import toolchain


def test_the_readmes_program_creates_a_production_cluster_under_the_policies(cluster, tmp_path):
    install(PROJECT_DIR, tmp_path / "venv")
    program, _ = documented_program("README.md")
    project = write_project(tmp_path / "project", tmp_path / "venv", program)
    stack = Stack(tmp_path / "stack", kubeconfig=cluster.kubeconfig, project=project)
    (command,) = re.findall("`pulumi (config set kubernetes:[^`]+)`", (PROJECT_DIR / "README.md").read_text())
    stack.pulumi(*command.split())
    assert "Policies:" in stack.up("--policy-pack", str(PACK))
    consul = Consul(cluster.kubeconfig, "consul", stack.outputs()["managementToken"])
    consul.wait_healthy()
    assert consul.objects("ingresses") == []
    assert "because it is protected" in stack.pulumi("destroy", "--yes", check=False).stdout
    deletion = ("delete", "namespace", consul.namespace, "--wait=false")
    refusal = consul.kubectl(*deletion, check=False)
    assert "The production cluster consul is locked" in refusal
    # The StorageClass deletes volumes with their claims.
    volumes = [each["spec"] for each in consul.objects("persistentvolumes")]
    own = [each["persistentVolumeReclaimPolicy"] for each in volumes if each["claimRef"]["namespace"] == "consul"]
    assert own == ["Retain"] * 3
    consul.kubectl(*refusal.rpartition("kubectl ")[2].split())
    consul.kubectl(*deletion)


def test_a_yaml_program_creates_a_cluster_and_destroys_it(cluster, tmp_path):
    stack = Stack(tmp_path, kubeconfig=cluster.kubeconfig, project=PROJECT_DIR / "examples" / "yaml")
    stack.environment["PATH"] += f"{os.pathsep}{toolchain.binary('pulumi-language-yaml').parent}"
    stack.environment["VIRTUAL_ENV"] = str(PROJECT_DIR / ".venv")
    stack.up()
    consul = Consul(cluster.kubeconfig, "consul-yaml")
    assert len(consul.alive()) == 5
    stack.pulumi("destroy", "--yes", "--skip-preview")
    assert consul.namespace not in consul.kubectl("get", "persistentvolumes")
