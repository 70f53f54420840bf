"""The component among other components: parents, aliases and providers."""

import re

import pytest

from tests.support.stack import PROJECT_DIR, STACK_FRAME, WITHOUT_CLUSTER, Stack
from tests.support.ways import project_with

START = f"""
import sys
import pulumi
from pulumi_kubernetes import Provider
sys.path.insert(0, "{PROJECT_DIR}")
from components import ConsulCluster, Settings

def cluster(parent="", aliases=None, parent_aliases=None, provider=None, **changes):
    renamed = pulumi.ResourceOptions(aliases=parent_aliases)
    above = pulumi.ComponentResource(f"acme:index:{{parent}}", "site", opts=renamed) if parent else None
    settings = Settings(environment="development", storage_nodes=["a", "b", "c"], **changes)
    return ConsulCluster("consul", settings, pulumi.ResourceOptions(above, aliases=aliases, provider=provider))

FROM_EAST = [pulumi.Alias(type_="acme:index:East")]
"""


def preview(stack, program, fails=False):
    (stack.project / "__main__.py").write_text(START + program)
    result = stack.pulumi("preview", check=False)
    printed = " ".join((result.stdout + result.stderr).split())
    assert (result.returncode != 0) is fails, printed
    assert not STACK_FRAME.search(printed), printed
    return printed


@pytest.fixture(scope="module")
def stack(tmp_path_factory):
    """Return a stack with a healthy cluster below a parent of the type East. Tests only preview changes of it."""
    folder = tmp_path_factory.mktemp("component")
    stack = Stack(folder / "stack", project=project_with(folder / "project", f"{START}cluster('East')"))
    stack.configure({})
    stack.up(*WITHOUT_CLUSTER, "--target=**East::site")
    stack.mark_healthy()
    return stack


def test_two_clusters_of_one_name_have_their_own_records(stack):
    second = "cluster('West', namespace='west', datacenter='west'); "
    preview(stack, f"{second}cluster('East')")
    assert 'datacenter cannot change from "dc1"' in preview(stack, f"{second}cluster('East', datacenter='x')", True)


def test_a_cluster_moves_with_an_alias_and_keeps_its_refusals(stack):
    assert "delete" not in preview(stack, "cluster('West', parent_aliases=FROM_EAST)")
    moved = "cluster('West', parent_aliases=FROM_EAST, {})"
    assert "datacenter cannot change" in preview(stack, moved.format("datacenter='x'"), True)
    assert "An alias gives the cluster consul" in preview(stack, moved.format("namespace='x'"), True)


def test_a_forgotten_alias_is_named_with_the_old_urn(stack):
    printed = preview(stack, "cluster()", True)
    assert "has another parent than in the stack's state, and no alias" in printed
    old = printed.partition("The old URN: ")[2].split()[0]
    assert old in stack.urns()
    assert "ConsulCluster consul delete" not in preview(stack, f"cluster(aliases=['{old}'])")


def test_a_provider_that_renders_files_is_refused(stack, tmp_path):
    program = f"cluster('East', provider=Provider('files', kubeconfig='', render_yaml_to_directory='{tmp_path}'))"
    assert "cannot use a Kubernetes provider with renderYamlToDirectory" in preview(stack, program, True)


def test_two_clusters_cannot_own_one_namespace(stack):
    second = "ConsulCluster('second', Settings(environment='development', storage_class='a'))"
    assert "would both own the namespace consul" in preview(stack, f"cluster('East'); {second}", True)


UNKNOWN = "import pulumi_random; pet = pulumi_random.RandomPet('pet').id; "


def test_a_preview_names_unknown_settings_and_shows_no_placeholder(stack):
    unknown = "namespace=pet, image=pet, extra_environment={'TEAM': pet}"
    (stack.project / "__main__.py").write_text(
        f"{START}{UNKNOWN}cluster('East', {unknown}); new = cluster('West', {unknown}); "
        "pulumi.export('address', new.https_address); pulumi.export('all', new.outputs())"
    )
    printed = " ".join(stack.preview("--diff").split())
    assert "Not checked: namespace, image, extra_environment" in printed
    assert "For namespace, image, it shows their last values" in printed
    assert not re.search(r"unknown\d|to delete|to replace", printed)


def test_an_unknown_setting_that_names_resources_is_refused(stack):
    program = f"{UNKNOWN}cluster('East', client_namespaces=[pet], mesh_namespaces=[pet])"
    assert "mesh_namespaces cannot be used: this preview does not know its value" in preview(stack, program, True)
