"""ACL tokens and their rules."""

import json
import uuid
from string import ascii_letters, digits
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from consul_cluster.basics.naming import Naming
from consul_cluster.resources.consul.acl_tokens import accessor_ids, acl_config, all_tokens
from tests.support.add_ons import tokens_of
from tests.support.graph import SNAPSHOTS, production

NAMING = Naming("consul", "consul")
OUTSIDE: dict[str, Any] = {
    "server_addresses": ("10.0.0.1", "10.0.0.2", "10.0.0.3"),
    "outside_agents": {"vm-1": "10.1.0.1"},
}
SETTINGS = production(service_tokens=("web", "api"), chart_namespace="gateways", **OUTSIDE, **SNAPSHOTS)
TOKENS = tokens_of(SETTINGS)
SEEDS = {1: "seed", 2: "other"}


@given(st.text(ascii_letters + digits, min_size=1))
def test_a_token_is_a_unique_uuid_derived_from_the_seed(seed: str) -> None:
    ids = [id_ for token in TOKENS.values() for id_ in (token.secret_id(seed), token.accessor_id(seed))]
    assert len(set(ids)) == len(ids)
    assert all(str(uuid.UUID(id_)) == id_ for id_ in ids)
    assert TOKENS["server"].secret_id(seed) == TOKENS["server"].secret_id(seed)
    assert TOKENS["server"].secret_id(seed) != TOKENS["server"].secret_id(seed + "x")


def test_an_adopted_seed_has_the_tokens_of_the_cluster() -> None:
    server, dns = TOKENS["server"], TOKENS["dns"]
    known = {"server": "S", "server/accessor": "A", "recovery": "R"}
    seed = json.dumps(known)
    assert (server.secret_id(seed), server.accessor_id(seed)) == ("S", "A")
    assert acl_config({1: seed}, TOKENS, "server")["acl"]["tokens"]["agent_recovery"] == "R"
    # A token that is declared later.
    assert str(uuid.UUID(dns.secret_id(seed))) == dns.secret_id(seed)


def test_the_default_is_deny_and_only_servers_hold_operator_tokens() -> None:
    server, client = (acl_config(SEEDS, TOKENS, role)["acl"] for role in ("server", "client"))
    assert server["default_policy"] == client["default_policy"] == "deny"
    assert server["tokens"]["initial_management"] == TOKENS["management"].secret_id("seed")
    assert TOKENS["management"].secret_id("seed") not in json.dumps(client)


@pytest.mark.parametrize(
    ("name", "writes"),
    [
        ("server", ["node_prefix"]),
        ("client", ["node_prefix", "agent_prefix"]),
        ("dns", []),
        ("health", ["node_prefix", "operator", "keyring"]),
        ("snapshot", ["acl"]),
        ("metrics", []),
        ("chart", ["acl"]),
        ("outside-vm-1", ["node"]),
    ],
)
def test_each_role_may_write_what_it_must(name: str, writes: list[str]) -> None:
    lines = [line for line in TOKENS[name].rules.splitlines() if "write" in line]
    assert [line.split()[0] for line in lines] == writes
    assert not [line for line in lines if '_prefix "" ' in line]


def test_a_services_token_is_for_that_service() -> None:
    request = TOKENS["service-web"].request("seed", 1)
    assert request["ServiceIdentities"] == [{"ServiceName": "web"}]
    assert "Policies" not in request


def test_agents_use_the_first_generation_and_show_it() -> None:
    tokens = tokens_of(production(agent_keys=(2, 1), management_keys=(3,)))
    seeds = {1: "one", 2: "two", 3: "three"}
    config = acl_config(seeds, tokens, "server")
    assert config["node_meta"] == {"token-generation": "2"}
    # It must be no token of Consul's: it would then have only the rights of the agent recovery token.
    recovery = config["acl"]["tokens"].pop("agent_recovery")
    assert recovery not in {token.secret_id(seed) for token in tokens.values() for seed in seeds.values()}
    assert config["acl"]["tokens"] == {
        "agent": tokens["server"].secret_id("two"),
        "dns": tokens["dns"].secret_id("two"),
        "initial_management": tokens["management"].secret_id("three"),
    }


def test_the_tokens_of_all_generations_have_accessors_and_descriptions() -> None:
    tokens = tokens_of(production(metrics_keys=(2, 1), service_tokens=()))
    ids = accessor_ids(tokens, SEEDS)
    metrics = tokens["metrics"]
    assert len(ids) == len(set(ids)) == len(tokens) + 1
    assert {metrics.accessor_id("seed"), metrics.accessor_id("other")} <= set(ids)
    descriptions = [metrics.request(SEEDS[generation], generation)["Description"] for generation in (1, 2)]
    assert descriptions == ["consul-cluster metrics", "consul-cluster metrics-2"]
    assert tokens["management"].request("seed", 1)["Policies"] == [{"Name": "global-management"}]


@pytest.mark.parametrize("seed", ["seed", json.dumps({"service-web": "S", "service-web/accessor": "A"})])
def test_a_revoked_token_never_returns_and_the_others_keep_their_values(seed: str) -> None:
    revoked, values = frozenset[str](), set[str]()
    for _ in range(3):
        tokens = all_tokens(NAMING, SETTINGS, revoked=revoked)
        revoked |= {tokens["service-web"].accessor_id(seed)}
        values.add(tokens["service-web"].secret_id(seed))
        assert tokens["service-api"].secret_id(seed) == TOKENS["service-api"].secret_id(seed)
    assert len(values) == len(revoked) == 3


def test_tokens_have_the_values_of_format_7() -> None:
    assert TOKENS["service-web"].secret_id("seed") == "063a4e12-1466-42a4-8d84-6238c7e7619c"
