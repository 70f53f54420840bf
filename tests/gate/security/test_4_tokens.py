"""ACLs: each token may do what it needs, and nothing else."""

import json
from dataclasses import replace

import pytest

from tests.support.consul import Consul
from tests.support.stack import Stack

PODS = ["consul-0", "consul-client-0"]


@pytest.mark.parametrize("pod", PODS)
@pytest.mark.parametrize(
    "command", ["kv get anything", "kv put anything x", "acl token list", "services register -name=x"]
)
def test_an_agents_token_allows_only_the_agents_own_calls(consul: Consul, pod: str, command: str) -> None:
    assert "Permission denied" in consul.run(pod, "sh", "-c", f"consul {command}", check=False)


def test_a_client_cannot_make_operator_calls(consul: Consul) -> None:
    assert "Permission denied" in consul.run("consul-client-0", "consul", "operator", "raft", "list-peers", check=False)
    assert "leader" in consul.run("consul-0", "consul", "operator", "raft", "list-peers")


@pytest.mark.parametrize("pod", PODS)
def test_dns_shows_only_nodes_and_services_to_everyone(consul: Consul, pod: str) -> None:
    def lookup(name: str) -> str:
        return consul.run(pod, "nslookup", "-port=8600", name, "127.0.0.1", check=False)

    for name in ("consul.service.consul", "consul-client-1.node.consul"):
        assert "Name:" in lookup(name), name
    policy = consul.consul("acl", "policy", "read", "-name=consul-cluster-dns").partition("Rules:\n")[2]
    rules = ['node_prefix "" { policy = "read" }', 'service_prefix "" { policy = "read" }']
    assert [line for line in policy.splitlines() if line.strip()] == rules


def test_the_management_token_is_in_the_outputs_and_in_the_servers_files(stack: Stack, consul: Consul) -> None:
    assert consul.consul("acl", "token", "read", "-self").count("global-management") == 1
    in_pod = consul.run("consul-0", "cat", "/consul/acl/management-token")
    assert in_pod == stack.outputs()["managementToken"]
    assert "No such file" in consul.run("consul-client-0", "cat", "/consul/acl/management-token", check=False)


def test_nobody_can_run_a_command_through_consul(consul: Consul) -> None:
    check = {"Name": "evil", "Check": {"Args": ["sh", "-c", "id"], "Interval": "10s"}}
    call = 'curl -sS -H "X-Consul-Token: $(cat)" -X PUT http://127.0.0.1:8500/v1/agent/service/register -d "$1"'
    said = consul.run("consul-0", "sh", "-c", call, "sh", json.dumps(check), stdin=consul.token)
    assert "Scripts are disabled on this agent" in said
    assert "0 / 0 node(s) completed / acknowledged" in consul.consul("exec", "-wait=1s", "id", check=False)


def test_a_program_has_a_token_with_its_rules(stack: Stack, consul: Consul) -> None:
    vault = replace(consul, token=stack.outputs()["accessTokens"]["vault"])
    assert "Success" in vault.consul("kv", "put", "vault/core", "1", pod="consul-client-0")
    assert "Permission denied" in vault.consul("kv", "put", "other", "1", pod="consul-client-0", check=False)
