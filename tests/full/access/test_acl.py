"""ACL tokens follow the settings, and lost ones come back."""

import json
import re
from dataclasses import replace
from pathlib import Path

from tests.support.consul import Consul, wait_for
from tests.support.operations import consul_cluster
from tests.support.settings import E2E_DEVELOPMENT
from tests.support.stack import Stack
from tools.devcluster.local_kubernetes import LocalKubernetes


def test_a_services_token_is_revoked_when_it_is_no_longer_declared(stack: Stack, consul: Consul) -> None:
    before = consul.uids()
    tokens = stack.settings["serviceTokens"]
    web = Consul(consul.kubeconfig, consul.namespace, stack.outputs()["serviceTokens"]["web"])
    stack.configure(stack.settings | {"serviceTokens": ["api"]})
    stack.up()
    try:
        api = Consul(consul.kubeconfig, consul.namespace, stack.outputs()["serviceTokens"]["api"])
        assert "service:api" in api.consul("acl", "token", "read", "-self").replace(
            "Service Identities:\n   ", "service:"
        )
        assert "ACL not found" in web.consul("acl", "token", "read", "-self", check=False)
    finally:
        stack.configure(stack.settings | {"serviceTokens": tokens})
        stack.up()
    assert "ACL not found" in web.consul("acl", "token", "read", "-self", check=False)
    new = Consul(consul.kubeconfig, consul.namespace, stack.outputs()["serviceTokens"]["web"])
    assert "web" in new.consul("acl", "token", "read", "-self")
    after = consul.uids()
    assert after == before, "an agent was restarted"


def test_a_token_that_was_made_by_hand_stays_and_lost_tokens_are_made_again(stack: Stack, consul: Consul) -> None:
    tokens: list[dict[str, str]] = json.loads(consul.consul("acl", "token", "list", "-format=json"))
    # Without a management token, Consul could not be repaired.
    own = {token["Description"] for token in tokens if token["Description"].startswith("consul-cluster ")}
    lost = {description for description in own if "management" not in description}
    assert len(lost) == 7
    for token in tokens:
        if token["Description"] in lost:
            consul.consul("acl", "token", "delete", "-accessor-id", token["AccessorID"])
    by_hand, undeclared = "made by hand", "consul-cluster of another state"
    for description in (by_hand, undeclared):
        consul.consul("acl", "token", "create", f"-description={description}", "-service-identity=web")
    try:
        assert "Consul lacks 7 of the " in consul_cluster(stack, "status", stack.name, check=False)
        # As docs/how-to/operations/rotate.md says.
        stack.up("--target-replace", "**Job::consul-acl")
        after = json.loads(consul.consul("acl", "token", "list", "-format=json"))
        assert lost | {by_hand} <= {token["Description"] for token in after}
        assert undeclared not in {token["Description"] for token in after}
    finally:
        for token in json.loads(consul.consul("acl", "token", "list", "-format=json")):
            if token["Description"] in (by_hand, undeclared):
                consul.consul("acl", "token", "delete", "-accessor-id", token["AccessorID"])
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


def test_enabling_acls_later_loses_no_write(cluster: LocalKubernetes, tmp_path: Path) -> None:
    stack = Stack(tmp_path, kubeconfig=cluster.kubeconfig)
    settings = E2E_DEVELOPMENT | {"namespace": "acl-later", "ingressHost": "acl-later.localhost"}
    stack.configure(settings | {"aclEnabled": False, "serviceTokens": []})
    stack.up()
    before = Consul(cluster.kubeconfig, "acl-later")
    before.wait_healthy()
    before.run("consul-client-0", "consul", "kv", "put", "old", "data")
    stack.configure(settings)
    stack.up()
    consul = Consul(cluster.kubeconfig, "acl-later", stack.outputs()["managementToken"])
    assert consul.consul("kv", "get", "old") == "data\n"
    assert "Permission denied" in consul.run("consul-client-0", "consul", "kv", "get", "old", check=False)
    stack.pulumi("destroy", "--yes", "--skip-preview")
