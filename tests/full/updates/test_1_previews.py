"""Previews and refused updates of a running cluster. No test changes its objects."""

import json
import re
from collections.abc import Callable, Generator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

from tests.support.secrets import secrets, shows
from tests.support.stack import Stack
from tests.support.ways import automated


def test_a_preview_needs_no_cluster_and_shows_no_secret(stack: Stack, monkeypatch: pytest.MonkeyPatch) -> None:
    with stack.configured(stack.settings | {"logLevel": "warn", "clientReplicas": 4}):
        places = {"preview": stack.preview("--diff")}
        monkeypatch.setitem(stack.environment, "KUBECONFIG", "/nonexistent/kubeconfig")
        places["preview as JSON"] = stack.pulumi("preview", "--refresh=false", "--json").stdout
    changes = json.loads(places["preview as JSON"])["changeSummary"]
    expected = dict(map(reversed, re.findall(r"(\d+) to (\w+)", summary(places["preview"]))))
    assert "update" in expected
    assert "serverSettings" not in places["preview"]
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
