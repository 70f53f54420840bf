"""The real engine refuses changes that a running cluster would not survive, before it changes anything."""

from pathlib import Path
from typing import Any

import pytest

from tests.support.settings import PRODUCTION
from tests.support.stack import WITHOUT_CLUSTER, Stack

NODES = [f"node-{number}" for number in range(1, 8)]
DEVELOPMENT: dict[str, Any] = {"environment": "development", "storageNodes": NODES, "serverReplicas": 7}


def bring_up(stack: Stack, settings: dict[str, Any]) -> None:
    stack.configure(settings)
    stack.up(*WITHOUT_CLUSTER)
    stack.mark_healthy()


@pytest.fixture(scope="module")
def running(tmp_path_factory: pytest.TempPathFactory) -> Stack:
    """Return a stack with seven servers. Tests only preview changes of it."""
    stack = Stack(tmp_path_factory.mktemp("running"))
    bring_up(stack, DEVELOPMENT)
    return stack


def test_changes_that_lose_quorum_or_data_are_refused(running: Stack) -> None:
    change = {"serverReplicas": 3, "namespace": "other", "datacenter": "dc2", "domain": "example.com"}
    change |= {"storageSize": "20Gi", "storagePath": "/elsewhere", "aclEnabled": False}
    change |= {"storageNodes": [*NODES[1:], NODES[0]]}
    before = running.state.read_text()
    running.configure(DEVELOPMENT | change)
    _, *messages = refusal(running).split("consul-cluster:")
    assert {message.split()[0] for message in messages} == change.keys()
    assert running.state.read_text() == before


def refusal(stack: Stack) -> str:
    """Run a preview that must fail, and return its errors on one line."""
    result = stack.pulumi("preview", check=False)
    printed = result.stdout + result.stderr
    assert "Traceback" not in printed
    assert result.returncode != 0, printed
    return " ".join(printed.partition("Diagnostics:")[2].split())


def test_a_refused_update_changes_no_output_and_no_certificate(running: Stack) -> None:
    before = running.outputs(), tls_outputs(running)
    certificates = {"certificateValidityHours": 100, "certificateRenewalHours": 1}
    running.configure(DEVELOPMENT | certificates | {"managementKeys": [2, 1], "gossipKeys": [2]})
    assert "gossipKeys cannot change" in running.refused()
    # Do not print the secrets.
    is_unchanged = (running.outputs(), tls_outputs(running)) == before
    assert is_unchanged


def tls_outputs(stack: Stack) -> dict[str, Any]:
    """Return the outputs of the keys and certificates in the state, by URN."""
    return {item["urn"]: item["outputs"] for item in stack.deployment() if item["type"].startswith("tls:")}


def test_a_new_key_is_refused_in_development_too(running: Stack) -> None:
    keys = {
        "tls:index/privateKey:PrivateKey::consul-ca": "a CA's private key",
        "random:index/randomPassword:RandomPassword::consul-gossip": "a gossip key",
        "random:index/randomPassword:RandomPassword::consul-acl": "a seed of ACL tokens",
    }
    running.configure(DEVELOPMENT)
    urns = [found["urn"] for found in running.deployment() if found["urn"].endswith(tuple(keys))]
    assert len(urns) == len(keys)
    before = running.deployment()
    for urn in urns:
        result = running.pulumi("up", "--yes", "--skip-preview", f"--target-replace={urn}", check=False)
        assert f"would replace {keys[urn.rpartition('$')[2]]}" in " ".join(result.stdout.split())
    assert [each["urn"] for each in before if each["urn"] in urns and each not in running.deployment()] == []


def test_production_previews_larger_volumes_without_a_cluster_and_cannot_be_destroyed(tmp_path: Path) -> None:
    stack = Stack(tmp_path)
    bring_up(stack, PRODUCTION)
    # Only the cluster knows whether the StorageClass lets its volumes grow.
    stack.configure(PRODUCTION | {"storageSize": "20Gi"})
    assert "unreachable" in stack.preview(check=False)
    stack.environment["PULUMI_OPTION_REFRESH"] = "false"
    stack.preview()
    destroyed = stack.pulumi("destroy", "--yes", "--skip-preview", check=False)
    assert destroyed.returncode != 0
    assert "protect" in destroyed.stdout + destroyed.stderr
