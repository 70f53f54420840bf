"""A caller without a token gets nothing from any route, and the token of a dead pod ends."""

import json

import pytest

from tests.support.applications import account, application, instances, log_out_dead_pods, tokens_of
from tests.support.consul import Consul, wait_for
from tests.support.pods import IDLE, pod, running
from tests.support.routes import REPEATED, STREAMS, Call, answers, calls

CLIENT = "consul-client-0"

# What docs/explanation/security.md allows without a token.
PUBLIC = {
    "GET acl/replication",
    "GET agent/version",
    "GET catalog/datacenters",
    "GET connect/ca/roots",
    "GET status/leader",
    "GET status/peers",
}


@pytest.fixture(scope="module")
def values(consul: Consul, mesh: Consul) -> dict[str, str]:
    """Return the names of things that exist, among them a proxy at a client. The mesh's own are at no client."""

    def at_client(path: str, *options: str) -> None:
        curl = ("curl", "--silent", "--fail", "--header", "@-", "--request", "PUT", *options)
        consul.run(CLIENT, *curl, f"127.0.0.1:8500/v1/agent/service/{path}", stdin=f"X-Consul-Token: {consul.token}")

    service = {"Name": "private", "Port": 80, "Check": {"TTL": "10m"}, "Connect": {"SidecarService": {}}}
    at_client("register", "--data", json.dumps(service))
    token, *_ = tokens_of(consul, "store")
    session = consul.api("session/create", "--request", "PUT")["ID"]
    consul.api("kv/private", "--request", "PUT", "--data", "value")
    return {
        "service": "store",
        "node": CLIENT,
        "proxy": "private-sidecar-proxy",
        "check": "service:private",
        "method": token["AuthMethod"],
        "accessor": token["AccessorID"],
        "policy": consul.api("acl/policy/name/consul-cluster-dns")["ID"],
        "query": consul.api("query", "--data", json.dumps({"Name": "private", "Service": {"Service": "store"}}))["ID"],
        "session": session,
        "key": "private",
    }


def gives_nothing(call: Call, status: int, text: str) -> bool:
    """Return whether an answer is a refusal, or is empty. Consul leaves out what a token may not read."""
    if status == 0:
        return call.route in REPEATED
    if status != 200:
        refusals = ("Permission denied", "non-existent", "Intention not found", "failed to parse and validate JWT")
        return status in (401, 403, 404) or any(refusal in text for refusal in refusals)
    empty = text in ("", "[]", "{}", "null", '{"Node":null,"Services":null}') or '"Nodes":[],' in text
    return empty and call.route.startswith("GET")


def was_closed(status: int, text: str) -> bool:
    """Return whether a snapshot's connection closed before the answer. The steps are those of Consul's SnapshotRPC."""
    steps = ("encode request", "copy snapshot in", "half close snapshot connection", "decode response")
    return status == 0 or any(f"failed to {step}" in text for step in steps)


@pytest.mark.parametrize("role", ["client", "server"])
def test_only_the_public_routes_answer(consul: Consul, mesh: Consul, values: dict[str, str], role: str) -> None:
    every = [*calls(values)]
    reads = [call for call in every if call.route.startswith("GET") and not call.path.startswith(STREAMS)]
    with running(mesh, pod("stranger", IDLE)):
        caller = (mesh, "stranger", f"https://{consul.address(values['node'])}:8501")
        if role == "server":
            caller = (consul, "consul-0", "https://127.0.0.1:8501")
        warmed = answers(*caller, reads, consul.token)
        found = answers(*caller, every)
        # The connection may close before the refusal of a snapshot arrives: https://github.com/hashicorp/consul/issues/6893
        for _ in range(5):
            cut = [call for call in every if "snapshot" in call.route and was_closed(*found[call])]
            found |= answers(*caller, cut) if cut else {}
    assert sum(not gives_nothing(call, *answer) for call, answer in warmed.items()) > len(reads) / 2
    given = {call.route: answer for call, answer in found.items() if not gives_nothing(call, *answer)}
    assert given.keys() == PUBLIC, {route: given[route] for route in given.keys() - PUBLIC}
    assert not any("PRIVATE KEY" in text for _, text in found.values())


def test_a_dead_pod_is_logged_out_and_no_other(consul: Consul, mesh: Consul) -> None:
    def living() -> set[str]:
        return {token["AccessorID"] for name in ("store", "caller") for token in tokens_of(consul, name)}

    doomed, before = application("doomed", port="8080"), living()
    with running(mesh, account("doomed"), doomed):
        wait_for("instance", lambda: instances(consul, "doomed"))
        # Make the token's file unreadable, so that the sidecar cannot log out in its last 2 s.
        sidecar = mesh.kubectl("get", "pod", "doomed", "--output=jsonpath={.spec.initContainers[0].name}")
        mesh.kubectl("exec", "doomed", f"--container={sidecar}", "--", "chmod", "0", "header")
        mesh.kubectl("delete", "pod", "doomed", "--force")
    assert tokens_of(consul, "doomed")
    assert "Logged out mesh/doomed" in log_out_dead_pods(consul)
    assert (tokens_of(consul, "doomed"), instances(consul, "doomed"), living()) == ([], [], before)
