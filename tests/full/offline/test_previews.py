"""Previews and refused updates of a stack whose objects are in a real API server, where no pod runs."""

import json
import re
from collections.abc import Callable, Generator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

from tests.support.api_server import api_server
from tests.support.secrets import secrets, shows
from tests.support.stack import PROJECT_DIR, Stack
from tests.support.ways import automated, project_with

# The stack's program, which waits for no pod.
PROGRAM = f"""
import runpy, sys
import pulumi

def with_value(found, key, *rest):
    if isinstance(found, pulumi.Output):
        return found.apply(lambda known: with_value(known, key, *rest))
    return {{**found, key: with_value(found.get(key, {{}}), *rest) if rest[1:] else rest[0]}}

def skip_await(args):
    if args.type_.endswith((":Job", ":StatefulSet", ":PersistentVolume", ":PersistentVolumeClaim")):
        props = with_value(args.props, "metadata", "annotations", "pulumi.com/skipAwait", "true")
        return pulumi.ResourceTransformResult(props, args.opts)

pulumi.runtime.register_resource_transform(skip_await)
sys.path.insert(0, "{PROJECT_DIR}")
runpy.run_path("{PROJECT_DIR / "__main__.py"}")
"""


def node(name):
    return {"apiVersion": "v1", "kind": "Node", "metadata": {"name": name, "labels": {"kubernetes.io/hostname": name}}}


@pytest.fixture(scope="module")
def stack(tmp_path_factory):
    """Yield a stack after its first update. No test changes its objects."""
    folder = tmp_path_factory.mktemp("running")
    with api_server(tmp_path_factory.mktemp("kubernetes")) as server:
        server.apply(None, *(node(name) for name in "abc"))
        stack = Stack(folder / "stack", kubeconfig=server.kubeconfig, project=project_with(folder / "project", PROGRAM))
        stack.configure({"environment": "development", "storageNodes": ["a", "b", "c"]})
        stack.up()
        yield stack


def test_a_preview_needs_no_cluster_and_shows_no_secret(stack: Stack, monkeypatch: pytest.MonkeyPatch) -> None:
    with stack.configured(stack.settings | {"logLevel": "warn", "clientReplicas": 4}):
        places = {"preview": stack.preview("--diff")}
        monkeypatch.setitem(stack.environment, "KUBECONFIG", "/nonexistent/kubeconfig")
        places["preview as JSON"] = stack.pulumi("preview", "--refresh=false", "--json").stdout
    changes = json.loads(places["preview as JSON"])["changeSummary"]
    expected = dict(map(reversed, re.findall(r"(\d+) to (\w+)", summary(places["preview"]))))
    assert "update" in expected
    assert {step: str(count) for step, count in changes.items() if step != "same"} == expected
    stack.preview("--refresh=false", "--expect-no-changes")

    values = secrets(stack.deployment())
    assert values["gossip key"] == stack.outputs()["gossipKey"]
    places |= {"state": stack.state.read_text(), "outputs": stack.pulumi("stack", "output", "--json").stdout}
    found = [(name, place) for name, value in values.items() for place, text in places.items() if shows(text, value)]
    assert found == []


def summary(printed: str) -> str:
    """Return how many resources a preview creates, updates, replaces and deletes."""
    return printed.partition("Resources:")[2].partition("\n\n")[0]


@contextmanager
def servers_in_state(
    stack: Stack, folder: Path, monkeypatch: pytest.MonkeyPatch, change: Callable[[dict[str, Any]], None]
) -> Generator[None]:
    """Change the spec of the servers' StatefulSet in the stack's state only, and hide the cluster from previews."""
    exported = stack.pulumi("stack", "export").stdout
    changed = json.loads(exported)
    (servers,) = [item for item in changed["deployment"]["resources"] if item["urn"].endswith("StatefulSet::consul")]
    for properties in ("inputs", "outputs"):
        change(servers[properties]["spec"])
        replicas = str(int(servers[properties]["spec"]["replicas"]))
        servers[properties]["metadata"]["annotations"]["consul-cluster/replicas"] = replicas
    monkeypatch.setitem(stack.environment, "KUBECONFIG", "/nonexistent/kubeconfig")
    file, original = folder / "changed.json", folder / "original.json"
    file.write_text(json.dumps(changed))
    original.write_text(exported)
    stack.pulumi("stack", "import", "--file", str(file))
    try:
        yield
    finally:
        stack.pulumi("stack", "import", "--file", str(original))


def test_after_an_interrupted_update_the_running_servers_are_counted(
    stack: Stack, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    # The state after an interrupted update from 7 to 3 servers: the record has 3, and the StatefulSet still has 7.
    def seven(spec: dict[str, Any]) -> None:
        spec["replicas"] = 7

    with servers_in_state(stack, tmp_path, monkeypatch, seven):
        assert "from 7 to 3" in " ".join(stack.preview("--refresh=false", check=False).split())
        with stack.configured(stack.settings | {"serverReplicas": 5, "logLevel": "warn"}):
            stack.preview("--refresh=false")


def test_servers_that_differ_from_the_state_need_another_check(
    stack: Stack, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    # The state after an update that was interrupted between the pre-flight check and the change of the StatefulSet.
    def old_template(spec: dict[str, Any]) -> None:
        spec["template"]["spec"]["terminationGracePeriodSeconds"] = 1

    with servers_in_state(stack, tmp_path, monkeypatch, old_template):
        assert "the update runs the pre-flight check again" in stack.preview("--refresh=false")


@pytest.mark.parametrize("way", ["--continue-on-error", "--target=**kubernetes:**", "the Automation API"])
def test_a_refused_setting_loses_nothing(stack, way):
    """The program ends before it registers a resource, so Pulumi could take all resources for removed."""
    urns, outputs = stack.urns(), stack.outputs()
    with stack.configured(stack.settings | {"serverReplicas": 1}):
        printed = stack.refused(way) if way.startswith("--") else " ".join(automated(stack, "up").stdout.split())
    assert "from 3 to 1" in printed
    assert stack.urns() == urns
    assert [name for name, value in outputs.items() if stack.outputs().get(name) != value] == []
