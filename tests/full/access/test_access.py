"""Other programs get tokens with the rules that they need."""

import json
import re
from collections.abc import Iterator
from typing import Any

import pytest

from tests.support.applications import WEB_SERVER, account, instances
from tests.support.consul import Consul, wait_for
from tests.support.operations import consul_cluster
from tests.support.pods import IDLE, pod, running
from tests.support.stack import PROJECT_DIR, Stack

PAGE = PROJECT_DIR / "docs/how-to/access.md"
NAMESPACE = "secrets"
VAULT = {
    "keys": {"vault/": "write", "vault/audit/": "deny"},
    "sessions": "write",
    "agent": "read",
    "services": {"vault": "write"},
    "queries": {"vault": "write"},
    "logins": [f"{NAMESPACE}/server"],
}
TOKENS = {"vault": VAULT, "prometheus": {"agent": "read", "nodes": "read", "services": {"": "read"}}}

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

# The token is the standard input. The last line is the status.
CALL = (
    '{ printf "X-Consul-Token: "; cat; } | curl --silent --cacert /consul/ca.pem --header @- '
    '--write-out "\\n%{http_code}" --request "$1" "$CONSUL_HTTP_ADDR/v1/$2" --data-binary "$3"'
)


def call(callers: Consul, token: str, method: str, path: str, body: str = "") -> tuple[str, int]:
    """Return the answer and the status of a call from the pod `caller`."""
    answer, _, status = callers.run("caller", "sh", "-c", CALL, "sh", method, path, body, stdin=token).rpartition("\n")
    return answer, int(status)


def allowed(callers: Consul, token: str) -> set[tuple[str, str, str]]:
    """Return the calls that Consul's ACLs let pass. A query that exists already is an error, but no refusal."""
    answers = {each: call(callers, token, *each) for each in CALLS}
    return {each for each, (answer, status) in answers.items() if status == 200 or "aliases an existing" in answer}


def meant_for(name: str) -> set[tuple[str, str, str]]:
    return {each for each, names in CALLS.items() if name in names}


def names(consul: Consul, kind: str) -> set[str]:
    return {each["Name"] for each in json.loads(consul.consul("acl", kind, "list", "-format=json"))}


@pytest.fixture(scope="module")
def database(stack: Stack) -> Iterator[str]:
    """Yield the address of a web server outside `clientNamespaces`."""
    elsewhere = Consul(stack.kubeconfig, "default")
    with running(elsewhere, pod("database", WEB_SERVER)):
        yield elsewhere.address("database")


@pytest.fixture(scope="module")
def callers(stack: Stack, database: str) -> Iterator[Consul]:
    """Yield a namespace that may call Consul, with the pod `caller`."""
    added: dict[str, Any] = {
        "clientNamespaces": [NAMESPACE],
        "registerPods": False,
        "accessTokens": TOKENS,
        "checkAddresses": [f"{database}/32"],
        "serviceMetadata": {"consul-ui": {"annotations": {"example.com/hostname": "consul.example.com"}}},
    }
    agents, callers = Consul(stack.kubeconfig, stack.settings["namespace"]), Consul(stack.kubeconfig, NAMESPACE)
    before = agents.uids()
    with stack.configured(stack.settings | added):
        printed, outputs = stack.up("--diff"), stack.outputs()
        assert not [name for name, token in outputs["accessTokens"].items() if token in printed]
        assert agents.uids() == before, "an agent was restarted"
        callers.kubectl("create", "namespace", NAMESPACE)
        callers.kubectl("create", "configmap", "consul-ca", f"--from-literal=ca.pem={outputs['caCertificate']}")
        volumes = {"/consul": {"configMap": {"name": "consul-ca"}}}
        with running(callers, pod("caller", IDLE, env={"CONSUL_HTTP_ADDR": outputs["clientAddress"]}, volumes=volumes)):
            yield callers
        callers.kubectl("delete", "namespace", NAMESPACE)
    stack.up()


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
        login = {"AuthMethod": "secrets_server_vault", "BearerToken": elsewhere.kubectl("create", "token", "server")}
        assert "Permission denied" in call(callers, "", "POST", "acl/login", json.dumps(login))[0]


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


@pytest.mark.usefixtures("callers")
def test_one_service_alone_gets_an_annotation(consul: Consul) -> None:
    services = [each["metadata"] for each in consul.objects("services")]
    assert [each["name"] for each in services if "example.com/hostname" in each.get("annotations", {})] == ["consul-ui"]


def test_tokens_follow_the_settings(callers: Consul, stack: Stack, consul: Consul) -> None:
    def update(**changes: Any) -> dict[str, str]:
        stack.configure(stack.settings | changes)
        stack.up()
        return stack.outputs()["accessTokens"]

    def is_valid(token: str) -> bool:
        return call(callers, token, "GET", "acl/token/self")[1] == 200

    first = stack.outputs()["accessTokens"]
    with running(callers, account("server")):
        login = {"AuthMethod": "secrets_server_vault", "BearerToken": callers.kubectl("create", "token", "server")}
        logged_in = json.loads(call(callers, "", "POST", "acl/login", json.dumps(login))[0])["SecretID"]
    consul.consul("acl", "policy", "delete", "-name=consul-cluster-access-prometheus")
    assert "lacks the policy of the tokens" in consul_cluster(stack, "status", stack.name, check=False)
    second = update(serviceKeys=[2, 1], accessTokens=TOKENS | {"vault": VAULT | {"keys": "write"}})
    assert second["vault"] != first["vault"]
    for token in (first["vault"], second["vault"], logged_in):
        wait_for("new rules", lambda token=token: call(callers, token, "PUT", "kv/other", "1")[1] == 200)

    update(serviceKeys=[2], accessTokens={"prometheus": TOKENS["prometheus"]})
    wait_for("revocation", lambda: not any(map(is_valid, (*first.values(), second["vault"], logged_in))))
    assert is_valid(second["prometheus"])
    assert names(consul, "auth-method") == set()
    assert {name for name in names(consul, "policy") if "access" in name} == {"consul-cluster-access-prometheus"}
    update(serviceKeys=[1, 2])
