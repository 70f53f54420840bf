"""The rules of `accessTokens`."""

import json
import re
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from consul_cluster.settings import SettingsError
from tests.support.add_ons import tokens_of
from tests.support.parsed_settings import parse

SHOP = {"clientNamespaces": '["shop"]'}


def rules(entry: Any, **others: str) -> str:
    parsed = parse(SHOP | {"accessTokens": json.dumps({"app": entry})} | others)
    return tokens_of(parsed)["access-app"].rules


def test_each_rule_is_one_for_a_prefix() -> None:
    entry = {"keys": {"b/": "read", "a/": "write"}, "services": {"": "read", "db": "deny"}, "sessions": "write"}
    assert rules(entry | {"nodes": "read", "agent": "read", "queries": {"q": "write"}}).splitlines() == [
        'key_prefix "a/" { policy = "write" }',
        'key_prefix "b/" { policy = "read" }',
        'service_prefix "" { policy = "read" }',
        'service_prefix "db" { policy = "deny" }',
        'node_prefix "" { policy = "read" }',
        'session_prefix "" { policy = "write" }',
        'agent_prefix "" { policy = "read" }',
        'query_prefix "q" { policy = "write" }',
    ]


@pytest.mark.parametrize("typed", [{"/service/": "write"}, {" service/ ": " Write"}])
def test_a_rule_as_people_type_it_is_the_clean_one(typed: dict[str, str]) -> None:
    assert rules({"keys": typed}) == rules({"keys": {"service/": "write"}})


@pytest.mark.parametrize(
    ("entry", "others", "message"),
    [
        ({"keys": "rw"}, {}, '.app.keys = "rw" cannot be used; allowed: read, write or deny, or a map'),
        ({"nodes": {"a": "list"}}, {}, '.app.nodes.a = "list" cannot be used; allowed: read, write or deny'),
        ({"keys": {"a": None}}, {}, ".app.keys.a cannot be used; allowed: read"),
        ({"keys": {"a/*": "read"}}, {}, '.app.keys["a/*"] cannot be used: a prefix has no wildcard: write "a/"'),
        ({"keys": {"a": "read", "/a": "deny"}}, {}, 'the prefix "a" is there twice'),
        ({"services": {" ": "write"}}, {}, 'it would cover all names: write ""'),
        ({"key": "read"}, {}, ".app.key cannot be used: there is no such key"),
        ({"logins": ["shop/web"], "keys": "deny"}, {}, ".app cannot be used: it allows nothing"),
        ({"logins": ["web"], "keys": "read"}, {}, "allowed: NAMESPACE/SERVICEACCOUNT"),
        (
            {"logins": ["blog/web"], "keys": "read"},
            {},
            '.app.logins[0] = "blog/web" cannot be used: add blog to client',
        ),
        ({"logins": ["shop/web"], "keys": "read"}, {"image": "hashicorp/consul:1.17.3"}, "logins need Consul 1.18"),
        ({"keys": "read"}, {"aclEnabled": "false"}, "aclEnabled is false"),
        (
            {"logins": [f"{'n' * 63}/{'a' * 61}"], "keys": "read"},
            {"clientNamespaces": f'["{"n" * 63}"]'},
            "at most 127 characters",
        ),
    ],
)
def test_an_error_names_the_place_and_the_cause(entry: Any, others: dict[str, str], message: str) -> None:
    with pytest.raises(SettingsError, match=re.escape(message)) as raised:
        rules(entry, **others)
    assert [problem.key for problem in raised.value.problems] == ["accessTokens"]


@settings(derandomize=True, deadline=None)
@given(st.text('a/ "\\${}\n\u2028ü', max_size=8))
def test_no_prefix_ends_its_rule(prefix: str) -> None:
    try:
        text = rules({"keys": {prefix: "read"}})
    except SettingsError as error:
        (problem,) = error.problems
        assert problem.reason.startswith(("a prefix is text", "it would cover"))
    else:
        assert re.fullmatch(r'key_prefix "[^"\\\n]*" \{ policy = "read" \}\n', text)
        assert "${" not in text
