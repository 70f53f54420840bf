"""The order in which an update changes resources."""

from typing import Any

import pulumi
import pytest

from consul_cluster.engine import order
from consul_cluster.engine.order import Steps
from tests.support.graph import SNAPSHOTS, declare, development, production, stash


@pytest.mark.parametrize(
    ("parallel", "beside"), [(None, [False]), (1, [False]), (2, [True, False]), (4, [True, True, True, False])]
)
def test_a_step_may_wait_for_one_beside_it_if_pulumi_takes_both(
    monkeypatch: pytest.MonkeyPatch, parallel: int | None, beside: list[bool]
) -> None:
    monkeypatch.setattr(order, "_beside", 0)
    monkeypatch.setattr(pulumi.runtime.settings.SETTINGS, "parallel", parallel)
    job = object.__new__(pulumi.Resource)
    assert [job not in Steps(job).beside(job).depends_on for _ in beside] == beside


BEFORE = ["Stash consul", "Namespace consul", "SecretPatch consul", "Job consul-preflight"]
"""What each update does first."""

AFTER = ["StatefulSet consul-client", "Job consul-health", "Stash consul-healthy"]
"""What each update does after the servers and the tokens."""


@pytest.mark.parametrize(
    ("change", "steps"),
    [
        (
            {"ca_keys": (1, 2), "gossip_keys": (1, 2)},
            ["SecretPatch consul-agent-acl", "StatefulSet consul", "Job consul-acl"],
        ),
        ({"agent_keys": (2, 1)}, ["Job consul-acl", "SecretPatch consul-agent-acl", "StatefulSet consul"]),
        (
            {"agent_keys": (1, 2), "allow_degraded": True},
            ["SecretPatch consul-agent-acl", "StatefulSet consul", "Job consul-acl"],
        ),
    ],
    ids=["other keys", "other tokens", "other tokens, and servers are missing"],
)
def test_tokens_exist_before_agents_use_them(change: dict[str, Any], steps: list[str]) -> None:
    state = stash("consul", declare(production()).inputs["Stash consul"]["input"]) | stash("consul-healthy", {})
    registered = list(declare(production(**change), state).inputs)
    expected = [*BEFORE, *steps, *AFTER]
    assert [name for name in registered if name in expected] == expected


@pytest.mark.parametrize(("image", "first"), [("hashicorp/consul:1.22.5", True), (development().image, False)])
def test_a_snapshot_is_saved_before_another_version_starts(image: str, first: bool) -> None:
    settings = development(**SNAPSHOTS)
    state = stash("consul", declare(settings).inputs["Stash consul"]["input"])
    recorder = declare(settings, state | stash("consul-healthy", {"image": image}))
    assert ("Job consul-snapshot" in recorder.dependencies["StatefulSet consul"]) is first
    assert {"Job consul-preflight", "SecretPatch consul-agent-acl"} <= {*recorder.dependencies["Job consul-snapshot"]}


@pytest.mark.parametrize("acl_enabled", [True, False])
def test_each_change_waits_for_the_check_before_it(acl_enabled: bool) -> None:
    dependencies = declare(development(acl_enabled=acl_enabled)).dependencies
    first = {name for name, needed in dependencies.items() if "Stash consul" not in needed and "Stack " not in name}
    keys = {"PrivateKey consul-ca", *(f"RandomPassword consul-{key}" for key in ("gossip", "acl", "snapshot"))}
    assert first == {"ConsulCluster consul", "ConsulClusterOutputs consul", "Stash consul"} | keys
    assert {"Job consul-preflight", "ConfigMap consul-health"} <= dependencies["StatefulSet consul"]
    assert "Job consul-health" in dependencies["Stash consul-healthy"]
    assert "Stash consul-healthy" in dependencies["ConfigMap consul-formed"]
