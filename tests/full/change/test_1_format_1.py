"""A small cluster of the first version becomes one of this version by one `pulumi up`. Then its CA expires."""

from datetime import timedelta

import pytest

from tests.support.certificates import now, outdated, served, shorten
from tests.support.consul import Consul, wait_for
from tests.support.operations import consul_cluster
from tests.support.pods import IDLE, INSIDE, pod, running
from tests.support.releases import FORMATS, extracted
from tests.support.settings import E2E_DEVELOPMENT, E2E_PRODUCTION
from tests.support.stack import PROJECT_DIR, Stack

NAMESPACE = "upgrade"
SETTINGS = E2E_DEVELOPMENT | {
    "namespace": NAMESPACE,
    "ingressHost": "upgrade.localhost",
    "storageNodes": E2E_PRODUCTION["storageNodes"],
    "clientReplicas": 1,
    "clientNamespaces": [],
    "serviceTokens": [],
}

# How long the agents may take to serve a changed certificate. The devcluster's nodes look at Secrets every 10 to 15 s.
RELOAD_SECONDS = 30


@pytest.fixture(scope="module")
def stack(cluster, tmp_path_factory):
    """Yield a stack as the first version creates it."""
    folder = tmp_path_factory.mktemp("format-1")
    stack = Stack(folder / "stack", "upgrade", cluster.kubeconfig, project=extracted(FORMATS[1], folder / "before"))
    stack.configure(SETTINGS)
    with stack.updated(NAMESPACE):
        yield stack


@pytest.fixture
def consul(stack):
    consul = Consul(stack.kubeconfig, NAMESPACE, stack.outputs()["managementToken"])
    consul.wait_healthy(clients=1)
    return consul


def test_one_update_replaces_nothing_and_loses_nothing(stack, consul):
    assert consul.member("consul-0").address == consul.address("consul-0")
    consul.consul("kv", "put", "before", "upgrade")
    # The changelog's first step.
    consul_cluster(stack, "snapshot", stack.name, stack.folder / "before.snap")
    kept = stack.urns()
    claims = {claim["metadata"]["uid"] for claim in consul.objects("persistentvolumeclaims")}

    stack.project = PROJECT_DIR
    printed = stack.up()
    assert not [line for line in printed.splitlines() if "StatefulSet" in line and "replace" in line]
    consul.wait_healthy(clients=1)
    services = {item["metadata"]["name"]: item["spec"]["clusterIP"] for item in consul.objects("services")}
    for server in ("consul-0", "consul-1", "consul-2"):
        assert consul.member(server).address == services[server]
    assert consul.consul("kv", "get", "before") == "upgrade\n"
    kept_claims = [claim["metadata"] for claim in consul.objects("persistentvolumeclaims")]
    assert {claim["uid"] for claim in kept_claims} == claims
    assert not [claim for claim in kept_claims if "ownerReferences" in claim]
    assert kept <= stack.urns()
    stack.preview("--expect-no-changes")


def test_one_update_renews_an_expired_ca_and_restarts_the_agents(stack, consul):
    def ends():
        return {certificate.not_valid_after_utc for certificate in served(consul).values()}

    def members():
        call = ("members", f"-http-addr={stack.outputs()['httpsAddress']}", "-ca-file=/tls/ca.pem")
        return consul.consul(*call, pod="insider", check=False)

    tls = {"secret": {"secretName": stack.outputs()["secretName"]}}
    with running(consul, pod("insider", IDLE, labels=INSIDE, volumes={"/tls": tls})):
        end = now() + timedelta(seconds=RELOAD_SECONDS + 15)
        shorten(stack, consul, end)
        wait_for("the certificates that expire soon", lambda: ends() == {end}, RELOAD_SECONDS)
        wait_for("the end of the certificates", lambda: now() > end)
        # Running agents keep open connections, which Consul does not verify again. New connections fail.
        consul.consul("kv", "put", "expired", "kept")
        assert "certificate has expired" in members()
        # A restarted server cannot connect to the others.
        consul.kubectl("delete", "pod", "consul-2", "--force", "--grace-period=0")
        stack.configure(stack.settings | {"logLevel": "warn"})
        stack.up()
        assert outdated(consul, stack) == []
        consul.wait_healthy(clients=1)
        assert consul.consul("kv", "get", "expired") == "kept\n"
        wait_for("an answer with the new CA", lambda: "alive" in members(), RELOAD_SECONDS)
