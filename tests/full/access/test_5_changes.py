"""One update turns on `registerPods` and the suffix, turns off the policy for Services, and revokes tokens."""

import pytest

from tests.full.access.callers import call, is_valid, log_in
from tests.support.applications import account, application, instances
from tests.support.consul import wait_for
from tests.support.operations import consul_cluster
from tests.support.pods import running
from tests.support.services import addresses, apply, endpoints, service, sync_pods
from tests.support.sites import explained
from tools.devcluster import faults

pytestmark = pytest.mark.usefixtures("change")


def test_a_listed_name_belongs_to_its_namespace(shop, callers, consul):
    shared = (account("shared"), application("shared", port="8080"))
    renamed = account("renamed", **{"consul.hashicorp.com/service-name": "Shared"})

    def namespaces():
        metas = [each["Service"]["Meta"] for each in instances(consul, "shared")]
        return {meta["k8s-namespace"] for meta in metas if "k8s-service" not in meta}

    with running(shop, *shared), running(callers, *shared, renamed, application("renamed", port="8080")):
        (made,) = shop.objects("pods", "--selector=app=shared")
        assert "initContainers" in made["spec"], "the update ended too early"
        for name in ("shared", "renamed"):
            wait_for("refusal", lambda name=name: "may not log in" in callers.kubectl("logs", name, "--all-containers"))
        assert wait_for("instance", namespaces) == {"shop"}


def test_no_pod_gets_the_name_of_an_external_service(shop, callers):
    with running(shop, account("billing")):
        assert "Permission denied" in log_in(callers, "shop_", shop, "billing")[0]


def test_removed_entries_revoke_their_tokens_without_a_restart(change, stack, shop, callers, consul):
    tokens = (change.login_token, change.service_token, stack.outputs()["serviceTokens"]["api"])
    assert [is_valid(callers, token) for token in tokens] == [False, False, True]
    register = ("PUT", "agent/service/register", '{"Name": "web"}')
    assert "ACL not found" in call(callers, change.login_token, *register)[0]
    with running(shop, account("web")):
        assert "ACL not found" in log_in(callers, "shop_web", shop, "web")[0]
    assert consul.uids() == change.agents, "an agent was restarted"


def test_the_suffix_keeps_the_names_of_namespaces_apart(stack, consul):
    assert [len(addresses(consul, name)) for name in ("api", "api-shop", "api-bank", "shared")] == [0, 1, 1, 2]
    assert "No problems" in consul_cluster(stack, "status", stack.name)


def test_without_the_policy_a_wrong_annotation_changes_nothing_and_is_reported(cluster, stack, shop, consul):
    def restarted():
        states = [pod["status"]["containerStatuses"][0] for pod in sync_pods(consul).values()]
        return [each["restartCount"] > 0 and each["ready"] for each in states] == [True, True]

    with running(shop, service("web"), endpoints("web", True), service("empty", port="8080")):
        before = wait_for("instance", lambda: addresses(consul, "web-shop"))
        apply(shop, service("web", service="vault"))
        wait_for("refusal", lambda: '"vault" cannot be used' in explained(stack, "shop/service/web", check=False))
        assert (addresses(consul, "web-shop"), addresses(consul, "vault", "")) == (before, [])
        # A restarted sync must also report a Service that has no instances in the catalog.
        for pod in sync_pods(consul):
            faults.kill(cluster, consul.namespace, pod)
        wait_for("restarts", restarted)
        assert '"8080" cannot be used' in consul_cluster(stack, "status", stack.name, check=False)
    wait_for("no instance", lambda: not addresses(consul, "web-shop", ""))
