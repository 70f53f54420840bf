"""A lost state is recreated from the cluster, which keeps its data, keys, tokens and pods."""

import json
from collections.abc import Iterator

import pytest

from tests.support.consul import Consul
from tests.support.operations import consul_cluster
from tests.support.settings import E2E_PRODUCTION
from tests.support.stack import Stack


@pytest.fixture
def production(cluster, tmp_path) -> Iterator[Stack]:
    """Yield a production stack with optional parts."""
    logins = {"serviceLogins": ["web-production/web"], "registerPods": True}
    others = {"accessTokens": {"app": {"keys": "read"}}, "clusterDns": "coredns"}
    stack = Stack(tmp_path, "production", cluster.kubeconfig)
    stack.configure(E2E_PRODUCTION | logins | others)
    stack.up()
    yield stack
    stack.destroy_protected()


@pytest.fixture
def consul(production: Stack) -> Consul:
    """Return the production cluster, with a value."""
    consul = Consul(production.kubeconfig, E2E_PRODUCTION["namespace"], production.outputs()["managementToken"])
    consul.consul("kv", "put", "kept", "value")
    return consul


def secrets(consul: Consul) -> dict[str, dict[str, str]]:
    """Return the data of each Secret."""
    return {secret["metadata"]["name"]: secret.get("data", {}) for secret in consul.objects("secrets")}


def changes(stack: Stack) -> set[str]:
    """Return the kinds and names of the resources that an update would change."""
    steps = json.loads(stack.pulumi("preview", "--json").stdout)["steps"]
    changed = [step["urn"].split("::") for step in steps if step["op"] not in ("same", "refresh")]
    return {f"{type_.rpartition(':')[2]} {name}" for *_, type_, name in changed}


def test_a_lost_state_is_recreated(production: Stack, consul: Consul) -> None:
    outputs, pods, restarts = production.outputs(), consul.uids(), consul.restarts()
    production.lose_state()

    before = secrets(consul)
    for _ in range(2):
        assert "already has a cluster consul" in production.preview(check=False)
        assert "already has a cluster consul" in production.refused()
    assert secrets(consul) == before

    adopt = ("adopt", production.name, "--yes", "--config-file", production.settings_file)
    assert "CA 2 signs" in consul_cluster(production, *adopt)
    # New certificates, also for sidecars, and the Jobs that check them.
    certificates = {"SecretPatch consul", "SecretPatch consul-client", "ConfigMap consul-registration"}
    assert changes(production) == certificates | {"Job consul-acl", "Job consul-health", "ConfigMap consul-health"}
    # This cluster saves no snapshots, so it does not have their password.
    new = {"caCertificate", "serverCertificateExpiry", "snapshotPassword"}
    assert {name for name, value in production.outputs().items() if value != outputs[name]} == new

    production.up()
    consul.wait_healthy()
    assert consul.consul("kv", "get", "kept") == "value\n"
    assert (consul.uids(), consul.restarts()) == (pods, restarts)
    assert changes(production) == set()
    assert "is not lost" in consul_cluster(production, *adopt, check=False)
