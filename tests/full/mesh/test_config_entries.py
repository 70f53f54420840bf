"""Intentions and config entries follow the settings. tests/gate/pods/test_apply_entries.py has the script's cases."""

import json
import re
from pathlib import Path
from typing import Any

from tests.support.applications import application, workload
from tests.support.consul import Consul
from tests.support.operations import consul_cluster
from tests.support.pods import running
from tests.support.stack import PROJECT_DIR, Stack

HTTP = {"Kind": "service-defaults", "Name": "api", "Protocol": "http"}
SPLITTER = {"kind": "service-splitter", "name": "api", "splits": [{"weight": 100}]}
RULES = {"intentions": {"db": ["web"], "*": ["admin"]}, "configEntries": [SPLITTER, HTTP], "meshAccessLogs": True}
WRITTEN = {
    *("proxy-defaults/global", "service-defaults/api", "service-splitter/api"),
    *("service-intentions/db", "service-intentions/*"),
}


def entries(consul: Consul) -> set[str]:
    kinds = {entry.partition("/")[0] for entry in WRITTEN}
    return {f"{kind}/{name}" for kind in kinds for name in consul.consul("config", "list", f"-kind={kind}").split()}


def callers(consul: Consul, service: str) -> set[str]:
    """Return which of three services may call a service."""
    answers = {
        name: consul.consul("intention", "check", name, service, check=False) for name in ("web", "api", "admin")
    }
    return {name for name, answer in answers.items() if "Allowed" in answer}


def update(stack: Stack, settings: dict[str, Any]) -> None:
    stack.configure(settings)
    stack.up()


def test_entries_are_written_and_removed(consul: Consul, stack: Stack, settings: dict[str, Any]) -> None:
    agents = consul.uids()
    update(stack, settings | RULES)
    assert entries(consul) == WRITTEN
    assert (callers(consul, "db"), callers(consul, "api")) == ({"web", "admin"}, {"admin"})
    update(stack, settings)
    assert (entries(consul), callers(consul, "db")) == (set(), set())
    assert consul.uids() == agents, "an agent was restarted"


def test_the_preview_knows_annotated_workloads(apps: Consul, stack: Stack) -> None:
    nightly = workload("CronJob", application("nightly", port="8080"))
    with running(apps, nightly), stack.configured(stack.settings | {"intentions": {"app": ["nightly", "nighlty"]}}):
        printed = " ".join(stack.preview().split())
    assert re.findall(r"knows the service (\w+)\. Did you mean (\w+)", printed)[-1:] == [("nighlty", "nightly")]
    assert {*re.findall(r"knows the service (\w+)", printed)} == {"nighlty"}


def test_refusals_change_nothing_and_a_restore_brings_entries_back(
    consul: Consul, stack: Stack, settings: dict[str, Any], tmp_path: Path
) -> None:
    def restore(name: str) -> str:
        return consul_cluster(stack, "restore", stack.name, tmp_path / name, "--yes")

    consul_cluster(stack, "snapshot", stack.name, tmp_path / "empty.snap")
    consul.consul("intention", "create", "web", "cache")
    consul_cluster(stack, "snapshot", stack.name, tmp_path / "foreign.snap")
    update(stack, settings | RULES)
    written = WRITTEN | {"service-intentions/cache"}

    changed = settings | RULES | {"intentions": {"db": ["api"], "cache": ["api"]}}
    stack.configure(changed)
    assert "this stack did not write them: service-intentions/cache" in stack.refused()
    stack.configure(changed | {"intentions": {"db": ["api"]}, "configEntries": [SPLITTER]})
    assert 'Cannot delete service-defaults/api: discovery chain "api" uses a protocol "tcp"' in stack.refused()
    assert (entries(consul), callers(consul, "db")) == (written, {"web", "admin"})
    assert "managed-by" not in consul.consul("config", "read", "-kind=service-intentions", "-name=cache")

    entry = json.loads(consul.consul("config", "read", "-kind=service-intentions", "-name=cache"))
    # The manual's command, with Python for jq.
    function = re.findall(
        r"exec -i consul-0 -- (.*) \"\$@\"", (PROJECT_DIR / "docs/how-to/addons/intentions.md").read_text()
    )[0]
    marked = json.dumps(entry | {"Meta": {"managed-by": "consul-cluster"}})
    consul.run("consul-0", *function.split(), "config", "write", "-", stdin=marked)
    update(stack, changed)
    written -= {"service-intentions/*"}
    assert (entries(consul), callers(consul, "db"), callers(consul, "cache")) == (written, {"api"}, {"api"})

    assert "warning: the snapshot's entries, queries or CA stay" in restore("foreign.snap")
    assert entries(consul) == {"service-intentions/cache"}
    assert "warning" not in restore("empty.snap")
    assert (entries(consul), callers(consul, "db")) == (written, {"api"})
    consul.wait_healthy()
