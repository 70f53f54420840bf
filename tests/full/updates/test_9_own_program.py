"""A user's own project, with the installed package and none of the options in this repository's Pulumi.yaml."""

import json
import time

import pytest

from consul_cluster.resources.agents.pod_template import STOP_SECONDS
from tests.support import processes
from tests.support.consul import Consul, wait_for
from tests.support.installed_package import build_wheel, install, write_project
from tests.support.releases import copy_working_tree
from tests.support.stack import Stack

PROGRAM = """
import pulumi, pulumi_kubernetes as kubernetes, pulumi_random as random
from consul_cluster import ConsulCluster, Settings

config = pulumi.Config()
namespace = kubernetes.core.v1.Namespace("own")
variables = {"TEAM": random.RandomPassword("team", length=20, special=False).result, **config.get_object("more", {})}
settings = Settings.from_config(
    environment="development",
    namespace=namespace.metadata.name,
    create_namespace=False,
    storage_nodes=["node-1", "node-2", "node-3"],
    client_replicas=0,
    extra_environment=variables,
)
cluster = ConsulCluster("consul", settings, pulumi.ResourceOptions(protect=True))
for name, value in cluster.outputs().items():
    pulumi.export(name, value)
"""


@pytest.fixture(scope="module")
def stack(cluster, tmp_path_factory):
    folder = tmp_path_factory.mktemp("own")
    (folder / "source").mkdir()
    copy_working_tree(folder / "source")
    install(build_wheel(folder / "source", folder), folder / "venv")
    return Stack(
        folder / "stack", "dev", cluster.kubeconfig, write_project(folder / "project", folder / "venv", PROGRAM)
    )


@pytest.fixture
def consul(stack):
    return Consul(stack.kubeconfig, stack.outputs()["namespace"], stack.outputs()["managementToken"])


def command(stack, *arguments):
    program = stack.project.parent / "venv" / "bin" / "consul-cluster"
    result = processes.run([program, *arguments], cwd=stack.project, env=stack.environment, stdin=None, timeout=600)
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout


def test_a_cluster_is_created_from_outputs(stack):
    previewed = " ".join(stack.preview().split())
    assert "Not checked: extra_environment" in previewed
    assert "options: {refresh: always}" in previewed
    printed = stack.up()
    # While a Job ends, the provider shows its exit code 0 as a warning.
    assert "warning" not in printed.partition("Diagnostics:")[2]
    assert "Verified: the cluster consul has a leader" in printed
    resources = stack.deployment()
    (team,) = [each["outputs"]["result"]["plaintext"] for each in resources if each["urn"].endswith("Password::team")]
    assert json.loads(team) not in stack.state.read_text()
    protected = {each["type"].rpartition(":")[2] for each in resources if each.get("protect")}
    assert protected >= {"PersistentVolumeClaim", "StatefulSet", "PrivateKey", "RandomPassword"}
    stack.preview("--expect-no-changes")


def test_a_preview_names_the_restart(stack):
    stack.pulumi("config", "set", "consul-cluster:logJson", "true")
    diff = stack.preview("--diff")
    stack.pulumi("config", "rm", "consul-cluster:logJson")
    assert "restarts the servers of the cluster consul. The reason: a change of logJson" in diff
    assert "caValidityHours" not in diff


def test_an_interrupted_change_is_rolled_back_without_a_refresh(stack, consul):
    def has_bad_value():
        return "400MB" in consul.kubectl("get", "statefulset/consul", "--output=json")

    stack.pulumi("config", "set", "--path", "more.GOMEMLIMIT", "400MB")
    with stack.updating():
        wait_for("the crash", lambda: "Error" in consul.kubectl("get", "pods"), 120)
    stack.pulumi("config", "rm", "more")
    assert has_bad_value()
    assert "This update restarts the servers" in stack.preview()
    stack.up()
    assert not has_bad_value()
    consul.wait_healthy(clients=0)
    stack.preview("--expect-no-changes")


def test_the_command_rotates_a_key(stack):
    said = command(stack, "rotate", "gossip", "dev", "--yes", "--config-file", stack.settings_file)
    assert "All 3 members accept and use the gossip key 2 alone" in said


def test_a_destroy_waits_for_no_quorum(stack, consul):
    assert "protected" in stack.pulumi("destroy", "--yes", "--skip-preview", check=False).stdout
    consul.wait_healthy(clients=0)
    # Each of the other two servers is now needed for the quorum.
    consul.kubectl("scale", "statefulset/consul", "--replicas=2")
    consul.kubectl("wait", "--for=delete", "pod/consul-2")
    start = time.monotonic()
    stack.destroy_protected()
    assert time.monotonic() - start < STOP_SECONDS
