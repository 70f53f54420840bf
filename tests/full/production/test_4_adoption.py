"""A lost state is recreated from the cluster, which keeps its data, keys, tokens and pods."""

import json

from tests.support.consul import Consul
from tests.support.operations import consul_cluster
from tests.support.stack import Stack


def secrets(consul: Consul) -> dict[str, dict[str, str]]:
    """Return the data of each Secret."""
    return {secret["metadata"]["name"]: secret.get("data", {}) for secret in consul.objects("secrets")}


def changes(stack: Stack) -> set[str]:
    """Return the kinds and names of the resources that an update would change."""
    steps = json.loads(stack.pulumi("preview", "--json").stdout)["steps"]
    changed = [step["urn"].split("::") for step in steps if step["op"] not in ("same", "refresh")]
    return {f"{type_.rpartition(':')[2]} {name}" for *_, type_, name in changed}


def test_a_lost_state_is_recreated(stack: Stack, consul: Consul) -> None:
    consul.consul("kv", "put", "kept", "value")
    outputs, pods, restarts = stack.outputs(), consul.uids(), consul.restarts()
    stack.lose_state()

    before = secrets(consul)
    assert "already has a cluster consul" in stack.preview(check=False)
    # What the first refusal leaves in the state must not let the second update pass.
    for _ in range(2):
        assert "already has a cluster consul" in stack.refused()
    assert secrets(consul) == before

    adopt = ("adopt", stack.name, "--yes", "--config-file", stack.settings_file)
    assert "CA 2 signs" in consul_cluster(stack, *adopt)
    stack.read_settings()
    # New certificates, also for sidecars, and the Jobs that check them.
    certificates = {"SecretPatch consul", "SecretPatch consul-client", "ConfigMap consul-registration"}
    assert changes(stack) == certificates | {"Job consul-acl", "Job consul-health", "ConfigMap consul-health"}
    # This cluster saves no snapshots, so it does not have their password.
    new = {"caCertificate", "serverCertificateExpiry", "snapshotPassword"}
    assert {name for name, value in stack.outputs().items() if value != outputs[name]} == new

    stack.up()
    consul.wait_healthy()
    assert consul.consul("kv", "get", "kept") == "value\n"
    assert (consul.uids(), consul.restarts()) == (pods, restarts)
    assert changes(stack) == set()
    assert "is not lost" in consul_cluster(stack, *adopt, check=False)
