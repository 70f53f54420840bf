"""TLS and gossip encryption: agents without the right keys and certificates are refused."""

import base64

from tests.support.consul import Consul, server_names, wait_for
from tests.support.stack import Stack
from tests.support.strangers import acl, agent, tls_config


def test_an_agent_without_a_token_cannot_join(stack: Stack, consul: Consul) -> None:
    outputs = stack.outputs()
    # A service's token is valid, but does not allow an agent to register its node.
    config = {"encrypt": outputs["gossipKey"]} | tls_config() | acl(outputs["serviceTokens"]["web"])
    with agent(consul, "stranger", config, outputs["caCertificate"]):
        wait_for("refusal", lambda: "lacks permission 'node:write'" in consul.kubectl("logs", "stranger"))
        assert "stranger" not in {member.name for member in consul.members()}


def test_an_agent_with_another_gossip_key_cannot_join(consul: Consul) -> None:
    config = {"encrypt": base64.b64encode(bytes(32)).decode()}
    with agent(consul, "stranger", config, ""):
        wait_for("three refusals", lambda: consul.kubectl("logs", "stranger").count("Join cluster failed") >= 3)
        address = consul.address("stranger")
        logs = "".join(consul.kubectl("logs", server) for server in server_names(3))
        refused = [line.lower() for line in logs.splitlines() if f"from={address}" in line]
        assert any("not encrypted" in line or "no installed keys could decrypt" in line for line in refused), logs
        assert "stranger" not in {member.name for member in consul.members()}


def test_a_call_without_a_certificate_is_refused(stack: Stack, consul: Consul) -> None:
    """With the gossip key but without TLS, an agent becomes a member, but no server answers its calls."""
    with agent(consul, "stranger", {"encrypt": stack.outputs()["gossipKey"]}, ""):
        wait_for("the stranger among the members", lambda: "stranger" in consul.alive())
        wait_for("refusal", lambda: "rpc error" in consul.kubectl("logs", "stranger"))
        answer = consul.consul("kv", "put", "stranger", "was here", pod="stranger", check=False)
        assert "Error!" in answer
    assert "No key exists" in consul.consul("kv", "get", "stranger", check=False)
