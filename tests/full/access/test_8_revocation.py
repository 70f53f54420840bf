"""Tokens and instances follow the settings, and lost tokens come back."""

import json
import re
from dataclasses import replace
from typing import NamedTuple

import pytest

from tests.full.access.callers import TOKENS, VAULT, call, is_valid, log_in
from tests.support.applications import account
from tests.support.consul import Consul, wait_for
from tests.support.operations import consul_cluster
from tests.support.pods import running
from tests.support.services import addresses
from tests.support.settings import E2E_NAMESPACE
from tests.support.stack import Stack


def names(consul: Consul, kind: str) -> set[str]:
    return {each["Name"] for each in json.loads(consul.consul("acl", kind, "list", "-format=json"))}


class Rotation(NamedTuple):
    """The agents and tokens before a rotation of `serviceKeys`, and what its first update has printed."""

    agents: dict[str, str]
    access_tokens: dict[str, str]
    login_token: str
    printed: str


@pytest.fixture(scope="module")
def begun(stack, change, callers):
    """Begin the rotation. The update also changes rules, repairs a policy, and declares the token `web` again."""
    consul = Consul(stack.kubeconfig, E2E_NAMESPACE, stack.outputs()["managementToken"])
    with running(callers, account("server")):
        login_token = json.loads(log_in(callers, "secrets_server_vault", callers, "server")[0])["SecretID"]
    consul.consul("acl", "policy", "delete", "-name=consul-cluster-access-prometheus")
    agents, tokens = consul.uids(), stack.outputs()["accessTokens"]
    changes = {
        "serviceKeys": [2, 1],
        "accessTokens": TOKENS | {"vault": VAULT | {"keys": "write"}},
        "serviceTokens": ["web"],
        "registerServices": False,
        "serviceNamespaceSuffix": False,
        # An earlier test has damaged the bucket.
        "snapshotSchedule": "",
    }
    stack.configure(stack.settings | changes)
    return Rotation(agents, tokens, login_token, stack.up("--diff"))


@pytest.fixture(scope="module")
def ended(stack, begun):
    """End the rotation, and remove the token `vault` and the external services. Return the access tokens before."""
    tokens = stack.outputs()["accessTokens"]
    changes = {"serviceKeys": [2], "accessTokens": {"prometheus": TOKENS["prometheus"]}, "externalServices": {}}
    stack.configure(stack.settings | changes)
    stack.up()
    return tokens


def test_old_and_new_tokens_get_the_declared_rules(begun, stack, callers):
    first, second = begun.access_tokens, stack.outputs()["accessTokens"]
    assert second["vault"] != first["vault"]
    assert not [name for tokens in (first, second) for name, token in tokens.items() if token in begun.printed]
    # A client knows a token's rules for up to 30 s more.
    for token in (first["vault"], second["vault"], begun.login_token):
        wait_for("new rules", lambda token=token: call(callers, token, "PUT", "kv/other", "1")[1] == 200)
    wait_for("repaired policy", lambda: call(callers, first["prometheus"], "GET", "agent/self")[1] == 200)


def test_a_revoked_token_does_not_return_with_its_entry(change, begun, stack, callers):
    assert not is_valid(callers, change.service_token)
    assert is_valid(callers, stack.outputs()["serviceTokens"]["web"])


def test_only_external_instances_stay_without_register_services(begun, consul):
    assert [len(addresses(consul, name, "")) for name in ("api", "api-shop", "shared", "billing")] == [0, 0, 0, 2]


def test_old_and_removed_tokens_are_revoked_without_a_restart(begun, ended, callers, consul):
    revoked = (*begun.access_tokens.values(), ended["vault"], begun.login_token)
    assert [is_valid(callers, token) for token in revoked] == [False] * len(revoked)
    assert is_valid(callers, ended["prometheus"])
    assert "secrets_server_vault" not in names(consul, "auth-method")
    assert {name for name in names(consul, "policy") if "access" in name} == {"consul-cluster-access-prometheus"}
    assert consul.uids() == begun.agents, "an agent was restarted"


def test_the_sync_leaves_nothing_behind(ended, consul):
    assert "consul-sync" not in consul.consul("catalog", "nodes")
    assert consul.consul("kv", "get", "-recurse", "consul-cluster/") == ""


def test_lost_tokens_return_undeclared_ones_go_and_those_made_by_hand_stay(stack: Stack, consul: Consul) -> None:
    tokens: list[dict[str, str]] = json.loads(consul.consul("acl", "token", "list", "-format=json"))
    # Without a management token, Consul could not be repaired.
    own = {token["Description"] for token in tokens if token["Description"].startswith("consul-cluster ")}
    lost = {description for description in own if "management" not in description}
    assert {"consul-cluster server", "consul-cluster client"} <= lost
    for token in tokens:
        if token["Description"] in lost:
            consul.consul("acl", "token", "delete", "-accessor-id", token["AccessorID"])
    by_hand, undeclared = "made by hand", "consul-cluster of another state"
    for description in (by_hand, undeclared):
        consul.consul("acl", "token", "create", f"-description={description}", "-service-identity=web")
    assert f"Consul lacks {len(lost)} of the " in consul_cluster(stack, "status", stack.name, check=False)
    # As docs/how-to/operations/rotate.md says.
    stack.up("--target-replace", "**Job::consul-acl")
    after = {token["Description"] for token in json.loads(consul.consul("acl", "token", "list", "-format=json"))}
    assert lost | {by_hand} <= after
    assert undeclared not in after
    consul.wait_healthy()
    stack.preview("--expect-no-changes")


def test_a_lost_management_token_comes_back_with_the_next_leader(stack: Stack, consul: Consul) -> None:
    own, other = (
        json.loads(consul.consul("acl", "token", *arguments, "-format=json"))
        for arguments in (("read", "-self"), ("create", "-policy-name=global-management"))
    )
    replace(consul, token=other["SecretID"]).consul("acl", "token", "delete", "-accessor-id", own["AccessorID"])
    said = consul_cluster(stack, "status", stack.name, check=False)
    assert "No server leads" not in said
    # As the command says.
    found = re.search(r"kubectl --namespace \S+ (delete pod \S+)", said)
    assert found, said
    consul.kubectl(*found[1].split())
    consul.wait_healthy()
    consul.consul("acl", "token", "delete", "-accessor-id", other["AccessorID"])
    wait_for("status without problems", lambda: consul_cluster(stack, "status", stack.name))
