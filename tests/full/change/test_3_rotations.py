"""Each key and token is rotated once while the agents run, and the old ones are useless afterwards."""

import json
import ssl
import time
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from typing import Any

import pytest

from tests.full.change.observers import CALLED, GATEWAY, calling, nothing_is_lost
from tests.support.applications import unharmed
from tests.support.certificates import issuers, served
from tests.support.consul import Consul, client_names, server_names, wait_for
from tests.support.mesh import no_call_fails, roll_out, wait_for_answers
from tests.support.operations import consul_cluster, generations, killed, rotate
from tests.support.own_ca import own_ca
from tests.support.strangers import acl, agent, static_tls_config, tls_config
from tests.support.writes import writes

SERVERS, CLIENTS = server_names(3), client_names(3)


@pytest.fixture(scope="module", autouse=True)
def former(stack):
    """Return the outputs, and the clients' certificate, from before the rotations."""
    return stack.outputs(), Consul(stack.kubeconfig, stack.settings["namespace"]).secret("consul-client")


def rotated(stack, key):
    """Run the command that rotates a key, and return what it prints."""
    printed = consul_cluster(stack, *rotate(stack, key))
    stack.read_settings()
    return printed


def test_certificates_get_new_keys_and_further_names_without_a_restart(stack, consul):
    def called(name):
        target = ("--connect-to", "::127.0.0.1:", f"https://{name}:8501/v1/status/leader")
        curl = ("curl", "--no-progress-meter", "--cacert", "/dev/stdin", *target)
        return consul.run("consul-0", *curl, stdin=stack.outputs()["caCertificate"], check=False)

    before, agents, restarts = served(consul), consul.uids(), consul.restarts()
    # A rotation also deploys pending changes.
    stack.configure(stack.settings | {"serverDnsNames": ["consul.example.com", "*.servers.example.com"]})
    with writes(stack, consul):
        assert "with new keys" in rotated(stack, "certificates")
    after = served(consul)
    assert before.keys() == after.keys()
    assert [at for at, item in after.items() if item.public_key() == before[at].public_key()] == []
    assert (consul.uids(), consul.restarts()) == (agents, restarts)
    assert ':8300"' in called("consul.example.com")
    assert ':8300"' in called("east.servers.example.com")
    assert "no alternative certificate subject name" in called("other.example.com")


def test_one_command_rotates_the_gossip_key(stack, consul):
    old = stack.outputs()["gossipKey"]
    agents, restarts = consul.uids(), consul.restarts()
    with writes(stack, consul):
        printed = rotated(stack, "gossip")
    new = stack.outputs()["gossipKey"]
    assert new != old
    assert consul.keyring() == [new]
    assert consul.gossip_keys() == {new: "[6/6]"}
    assert (consul.uids(), consul.restarts()) == (agents, restarts)
    assert "gossip key 2 alone" in printed
    assert not [key for key in (old, new) if key in printed]
    # A container that restarts has the keys of its agent.
    for pod in ("consul-client-0", "consul-2"):
        consul.kubectl("exec", pod, "--", "kill", "1")
        wait_for(f"restart of {pod}", lambda pod=pod: consul.restarts()[pod] > restarts[pod])
    consul.wait_healthy()


def test_the_health_check_removes_a_gossip_key_that_somebody_has_installed(stack, consul):
    foreign = consul.consul("keygen").strip()
    # The command fails if one member misses the request.
    consul.consul("keyring", f"-install={foreign}", check=False)
    assert foreign in consul.gossip_keys()
    stack.up("--target-replace", "**Job::consul-health")
    assert consul.gossip_keys() == {stack.outputs()["gossipKey"]: "[6/6]"}


def test_one_command_rotates_the_tokens(stack, consul, apps, mesh):
    old = tokens_of(consul, stack.outputs())
    agents, restarts = consul.uids(), consul.restarts()
    started = time.monotonic()
    with nothing_is_lost(stack, consul, apps, mesh):
        # As another project does: it takes the new tokens after the first step.
        keys = ("managementKeys", "agentKeys", "metricsKeys", "serviceKeys")
        stack.configure(stack.settings | {key: [2, 1] for key in keys})
        stack.up()
        between = stack.outputs()
        consul = replace(consul, token=between["managementToken"])
        new = tokens_of(consul, between)
        assert not set(old.values()) & set(new.values())
        assert [name for name, token in [*old.items(), *new.items()] if not known(consul, token)] == []
        printed = rotated(stack, "tokens")
    # No client has used a token that Consul did not know. A server that restarts does not know new tokens before it has
    # the newest entries of the Raft log.
    since = f"--since={time.monotonic() - started:.0f}s"
    assert [pod for pod in CLIENTS if "ACL not found" in consul.kubectl("logs", pod, since)] == []
    assert "Step 1 of 1" in printed
    assert not [name for name, token in [*old.items(), *new.items()] if token in printed]
    assert [name for name, token in old.items() if known(consul, token)] == []
    assert [name for name, token in new.items() if not known(consul, token)] == []
    # Servers do not reload the management token.
    after = consul.uids()
    assert {name: after[name] for name in CLIENTS} == {name: agents[name] for name in CLIENTS}
    assert not SERVERS & {name for name, uid in after.items() if uid == agents[name]}
    assert {name: consul.restarts()[name] for name in CLIENTS} == {name: restarts[name] for name in CLIENTS}
    assert stack.outputs() == between


def test_a_rotation_to_the_users_own_ca_goes_on_after_it_was_killed(cluster, stack, consul, apps, mesh):
    own, old = own_ca("Example Intermediate"), stack.outputs()["caCertificate"]
    stack.set_own_ca(2, own.chain, own.key)
    with killed(stack, *rotate(stack, "ca")):
        wait_for("both CAs", lambda: consul.secret("consul")["ca.pem"].count("BEGIN CERTIFICATE") == 2, 240)
        consul.kubectl("delete", "pod", consul.leader(), "consul-client-0", "--force", "--grace-period=0")
    stack.pulumi("cancel", "--yes")
    consul.wait_healthy()
    assert issuers(consul) == {"CN=Consul CA"}

    agents, restarts = consul.uids(), consul.restarts()
    trust = ssl.create_default_context(cadata=old + own.chain)
    with (
        writes(stack, consul),
        unharmed(consul, apps),
        calling(cluster.https_port, trust) as failed,
        ThreadPoolExecutor() as pool,
    ):
        command = pool.submit(rotated, stack, "ca")
        wait_for("the second step", lambda: generations(stack, "caKeys") == "[2, 1]" or command.done(), 300)
        between = stack.outputs()["caCertificate"]
        printed = command.result()
    assert "Step 1 of 4: caKeys is [1, 2]" in printed
    assert "the old CA verifies none of them" in printed
    assert failed == []
    # Callers get both CAs before the new one signs.
    assert (between, stack.outputs()["caCertificate"]) == (old + own.chain, own.chain)
    assert issuers(consul) == {"CN=Example Intermediate"}
    # Agents trust the intermediate alone, not all certificates of its root.
    assert own.root not in consul.secret("consul")["ca.pem"]
    # Only the clients restart, so that they forget what servers have told them about the old CA.
    assert {name: consul.uids()[name] for name in SERVERS} == {name: agents[name] for name in SERVERS}
    assert not CLIENTS & {name for name, uid in consul.uids().items() if uid == agents[name]}
    assert {name: consul.restarts()[name] for name in SERVERS} == {name: restarts[name] for name in SERVERS}
    keys = {item["urn"].rpartition("::")[2] for item in stack.deployment() if item["type"].endswith(":PrivateKey")}
    assert not {key for key in keys if "-ca" in key}
    wait_for_answers(mesh)
    assert own.key.splitlines()[1] not in stack.state.read_text()
    stack.preview("--expect-no-changes")


def test_a_rollout_of_the_gateway_drops_no_call(consul, mesh):
    old = consul.kubectl("get", "pods", f"--selector=app.kubernetes.io/name={GATEWAY}", "--output=name").split()
    with no_call_fails(mesh, CALLED):
        consul.kubectl("rollout", "restart", "deployment", GATEWAY)
        consul.kubectl("rollout", "status", "deployment", GATEWAY, timeout=200)
        consul.kubectl("wait", "--for=delete", "--timeout=100s", *old)


def test_a_rotation_of_the_ca_of_the_mesh_drops_no_call(consul, mesh):
    old = consul.api("connect/ca/roots")["ActiveRootID"]
    config = json.loads(consul.consul("connect", "ca", "get-config"))
    config["Config"] |= {"PrivateKeyType": "ec", "PrivateKeyBits": 384}
    with no_call_fails(mesh, CALLED):
        consul.consul("connect", "ca", "set-config", "-config-file=/dev/stdin", stdin=json.dumps(config))
        wait_for("another root", lambda: consul.api("connect/ca/roots")["ActiveRootID"] != old)
        # An Envoy that has got no updates since one of the rotations would go on calling the old pods.
        roll_out(mesh)


# Last, because its agents stay in the list of members.
def test_the_old_gossip_key_ca_and_certificate_are_refused(stack, consul, former):
    def pair(secret):
        return {file: secret[file] for file in ("client.pem", "client-key.pem")}

    (old, old_secret), new, secret = former, stack.outputs(), consul.secret("consul-client")
    joining = {"encrypt": new["gossipKey"]} | tls_config() | acl(consul.token)
    with_certificate = {"encrypt": new["gossipKey"]} | static_tls_config() | acl(consul.token)
    with (
        agent(consul, "old-key", with_certificate | {"encrypt": old["gossipKey"]}, new["caCertificate"], pair(secret)),
        agent(consul, "old-ca", joining, old["caCertificate"]),
        agent(consul, "former", with_certificate, new["caCertificate"], pair(old_secret)),
        agent(consul, "present", with_certificate, new["caCertificate"], pair(secret)),
    ):
        wait_for("three refusals", lambda: consul.kubectl("logs", "old-key").count("Join cluster failed") >= 3)
        wait_for("complaint", lambda: "certificate signed by unknown authority" in consul.kubectl("logs", "old-ca"))
        wait_for("two more members", lambda: {"former", "present"} <= consul.alive())
        put = ("kv", "put", "-token", consul.token)
        wait_for("answer", lambda: "Success" in consul.consul(*put, "present", "here", pod="present", check=False))
        wait_for("refusal", lambda: "rpc error" in consul.kubectl("logs", "former"))
        assert "Error!" in consul.consul(*put, "former", "here", pod="former", check=False)
        assert not {"old-key", "old-ca"} & {item.name for item in consul.members()}
    assert "No key exists" in consul.consul("kv", "get", "former", check=False)


def tokens_of(consul: Consul, outputs: Mapping[str, Any]) -> dict[str, str]:
    """Return the tokens in the outputs and in the agents' Secret, by name."""
    files = consul.secret("consul-agent-acl")
    agents = {name: files[name] for name in ("server-token", "client-token", "health-token")}
    dns = json.loads(files["client-acl.json"])["acl"]["tokens"]["dns"]
    services = {f"service {name}": token for name, token in outputs["serviceTokens"].items()}
    management, metrics = outputs["managementToken"], outputs["metricsToken"]
    return {**agents, "dns": dns, **services, "management": management, "metrics": metrics}


def known(consul: Consul, token: str) -> bool:
    """Return whether Consul accepts a token."""
    printed = replace(consul, token=token).consul("acl", "token", "read", "-self", check=False)
    assert ("AccessorID" in printed) != ("ACL not found" in printed), printed
    return "AccessorID" in printed
