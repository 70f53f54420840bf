"""Other programs get tokens with the rules that they need."""

import json
import re

import pytest

from tests.full.access.callers import TOKENS, call, log_in
from tests.support.applications import WEB_SERVER, account, instances
from tests.support.consul import Consul, wait_for
from tests.support.operations import consul_cluster
from tests.support.pods import pod, running
from tests.support.stack import PROJECT_DIR, Stack

PAGE = PROJECT_DIR / "docs/how-to/access.md"

# A call, and the tokens that may make it.
CALLS: dict[tuple[str, str, str], set[str]] = {
    ("PUT", "kv/vault/core", "1"): {"vault"},
    ("PUT", "kv/vault/audit/log", "1"): set(),
    ("PUT", "kv/other", "1"): set(),
    ("PUT", "session/create", '{"TTL": "10s"}'): {"vault"},
    ("GET", "agent/self", ""): {"vault", "prometheus"},
    ("PUT", "agent/reload", ""): set(),
    ("PUT", "agent/service/register", '{"Name": "vault"}'): {"vault"},
    ("PUT", "agent/service/deregister/vault", ""): {"vault"},
    ("PUT", "agent/service/register", '{"Name": "other"}'): set(),
    ("POST", "query", '{"Name": "other", "Service": {"Service": "vault"}}'): set(),
    ("POST", "query", '{"Name": "vault", "Service": {"Service": "vault"}}'): {"vault"},
    ("PUT", "catalog/deregister", '{"Node": "consul-0"}'): set(),
    ("GET", "acl/tokens", ""): set(),
}


def allowed(callers: Consul, token: str) -> set[tuple[str, str, str]]:
    """Return the calls that Consul's ACLs let pass. A query that exists already is an error, but no refusal."""
    answers = {each: call(callers, token, *each) for each in CALLS}
    return {each for each, (answer, status) in answers.items() if status == 200 or "aliases an existing" in answer}


def meant_for(name: str) -> set[tuple[str, str, str]]:
    return {each for each, names in CALLS.items() if name in names}


@pytest.mark.parametrize("name", TOKENS)
def test_a_token_may_do_what_its_rules_say(callers: Consul, stack: Stack, name: str) -> None:
    token = stack.outputs()["accessTokens"][name]
    assert allowed(callers, token) == meant_for(name)
    assert ("consul-0" in call(callers, token, "GET", "catalog/service/consul")[0]) == (name == "prometheus")


def test_the_documented_pod_logs_in_for_the_same_rules(callers: Consul, stack: Stack, consul: Consul) -> None:
    section = PAGE.read_text().partition("\n## A login\n")[2].partition("\n## ")[0]
    _, manifest = re.findall(r"```yaml\n(.*?)```", section, re.DOTALL)
    callers.kubectl("apply", "--filename=-", stdin=manifest.replace(".consul.svc", f".{consul.namespace}.svc"))
    callers.kubectl("wait", "--for=condition=Ready", "pod/server")
    token = callers.kubectl("exec", "server", "--container=program", "--", "cat", "/login/token")
    assert allowed(callers, token) == meant_for("vault")
    consul_cluster(stack, "status", stack.name)
    callers.kubectl("delete", "--filename=-", stdin=manifest)
    assert "secrets_server_vault" not in consul.consul("acl", "token", "list")


def test_another_account_cannot_log_in(callers: Consul, stack: Stack) -> None:
    # With the name of the ServiceAccount, but in another namespace.
    elsewhere = Consul(stack.kubeconfig, "default")
    with running(elsewhere, account("server")):
        assert "Permission denied" in log_in(callers, "secrets_server_vault", elsewhere, "server")[0]


def test_clients_check_an_address_outside_their_namespaces(callers: Consul, consul: Consul, database: str) -> None:
    def check(address: str) -> None:
        service = {"Name": "database", "Check": {"TCP": f"{address}:8080", "Interval": "1s", "Timeout": "2s"}}
        assert call(callers, consul.token, "PUT", "agent/service/register", json.dumps(service))[1] == 200

    elsewhere = Consul(consul.kubeconfig, "default")
    with running(elsewhere, pod("unlisted", WEB_SERVER)):
        check(elsewhere.address("unlisted"))
        wait_for("blocked check", lambda: "i/o timeout" in call(callers, consul.token, "GET", "agent/checks")[0])
    check(database)
    wait_for("healthy instance", lambda: instances(consul, "database"))
    assert call(callers, consul.token, "PUT", "agent/service/deregister/database")[1] == 200


def test_one_service_alone_gets_an_annotation(consul: Consul) -> None:
    services = [each["metadata"] for each in consul.objects("services")]
    assert [each["name"] for each in services if "example.com/hostname" in each.get("annotations", {})] == ["consul-ui"]
