"""What the rules sync makes of a ConfigMap in `shop`, and of Consul's entries."""

import json
from dataclasses import replace

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from consul_cluster.addons.syncs.program.client import StatusError
from consul_cluster.addons.syncs.program.teams.checks import Team, first_problem
from consul_cluster.addons.syncs.program.teams.plan import Marks, make_plan
from consul_cluster.addons.syncs.program.teams.re2_syntax import is_re2
from consul_cluster.addons.syncs.program.teams.sync import is_refusal
from consul_cluster.addons.team_rules.team_services import TEAM_KINDS, TEAM_MARK, team_services
from consul_cluster.basics.identity import MARK
from consul_cluster.settings import SettingsError
from tests.support.graph import development

NAMESPACES = dict.fromkeys(("client_namespaces", "mesh_namespaces"), ("shop", "bank"))
LOGINS = ["shop/db", "shop/web", "bank/vault", "shop/shared", "bank/shared"]
OWNERS = team_services(development(**NAMESPACES, service_logins=LOGINS, team_rules=True))
TEAM = Team("shop", [name for name, owner in OWNERS.items() if owner == "shop"], TEAM_KINDS)

DB, WEB = ({"Kind": "service-defaults", "Name": name} for name in ("db", "web"))
RESOLVER = DB | {"Kind": "service-resolver"}


def plan_of(data, live):
    metadata = {"name": "rules", "namespace": "shop", "uid": "u", "resourceVersion": "2"}
    texts = {key: value if isinstance(value, str) else json.dumps(value) for key, value in data.items()}
    entries = [each | {"ModifyIndex": 7} for each in live]
    return make_plan([{"metadata": metadata, "data": texts}], entries, TEAM, Marks(TEAM_MARK, MARK["managed-by"]))


def plan(data, *live, refusals=None):
    """Return the changes, and the message of the Event."""
    made = plan_of(data, live)
    (event,) = made.events(refusals or {})
    return [f"{each.id} {'PUT' if each.entry else 'DELETE'}" for each in made.changes], event["message"]


def written(entry, version="2", source="shop/rules"):
    return entry | {"Meta": {"managed-by": TEAM_MARK, "config-map": source, "config-map-version": version}}


def router(regex="/", **headers):
    route = {
        "Match": {"HTTP": {"PathRegex": regex}},
        "Destination": {"RequestHeaders": {"Set": headers, "Remove": ["x-a"]}},
    }
    return DB | {"Kind": "service-router", "Routes": [route]}


def test_values_that_envoy_accepts_are_written():
    ring = RESOLVER | {"LoadBalancer": {"RingHashConfig": {"MinimumRingSize": 8, "MaximumRingSize": "9"}}}
    entries = [ring, router(r"(?i)/v(?P<n>\d+)/.*", share="100%%", old="%REQ(x-a)% %HOSTNAME%")]
    assert plan({"a": entries})[1] == "Entries in effect: 2"


@pytest.mark.parametrize(
    ("option", "named"),
    [
        ({"TransparentProxy": {"DialedDirectly": True}}, "DialedDirectly"),
        ({"transparent_proxy": [{"dialed_directly": "true"}]}, "DialedDirectly"),
        ({"TransparentProxy": {"OutboundListenerPort": 15002}}, "OutboundListenerPort"),
        ({"MutualTLSMode": "permissive"}, "MutualTLSMode"),
        ({"mode": "transparent"}, ": Mode"),
        ({"Expose": {"Checks": True}}, "Expose.Checks"),
    ],
)
def test_an_option_without_an_effect_is_written_with_a_warning(option, named):
    made = plan_of({"a": DB | option}, [])
    (event,) = made.events({})
    assert (len(made.changes), event["type"], event["reason"]) == (1, "Warning", "NoEffect")
    assert named in event["message"]


def test_the_defaults_of_these_options_get_no_warning():
    proxy = {"DialedDirectly": False, "OutboundListenerPort": 15001}
    own = {"TransparentProxy": proxy, "MutualTLSMode": "strict", "MeshGateway": {"Mode": "transparent"}}
    assert plan({"a": DB | own})[1] == "Entries in effect: 1"


def test_only_differences_are_written_in_the_order_of_dependency():
    assert plan({"a": DB}, written(DB)) == ([], "Entries in effect: 1")
    live = written(DB, "1"), written(WEB, source="shop/deleted"), written(DB | {"Name": "vault"}, source="bank/rules")
    changes, _ = plan({"a": [RESOLVER, DB]}, *live)
    assert changes == ["service-defaults/db PUT", "service-resolver/db PUT", "service-defaults/web DELETE"]


@pytest.mark.parametrize("text", ["\ufeff" + json.dumps(DB, indent="\t").replace("\n", "\r\n"), json.dumps(DB).lower()])
def test_an_entry_as_people_save_it(text):
    assert plan({"a": text})[0] == ["service-defaults/db PUT"]


@pytest.mark.parametrize(
    ("entry", "message"),
    [
        ("Kind: hunter2", "not JSON at line 1, column 1: write JSON"),
        ("", "not JSON"),
        ("null", "not a config entry"),
        ({"apiVersion": "v1"}, "consul-cluster convert"),
        (DB | {"Kind": "mesh"}, 'Kind = "mesh" cannot be used; allowed: service-defaults'),
        (DB | {"Name": "*"}, 'Name = "*" cannot be used'),
        *((DB | {"Name": name}, f"add shop/{name} to serviceLogins") for name in ("vault", "shared", "free")),
        (DB | {"name": "vault"}, "two spellings"),
        (DB | {"envoy_extensions": []}, "the proxies of others"),
        (DB | {"De\u017ftination": {}}, "not ASCII"),
        (RESOLVER | {"redirect": [{"service": "vault", "Peer": ""}]}, '"vault" does not belong'),
        (RESOLVER | {"Failover": {"*": {"Targets": [{"Service": "vault"}]}}}, '"vault" does not belong'),
        (DB | {"Kind": "service-router", "Routes": [{"Destination": {"Service": "vault"}}]}, '"vault" does not belong'),
        (DB | {"Kind": "service-splitter", "Splits": [{"Service": "vault"}]}, '"vault" does not belong'),
        (RESOLVER | {"LoadBalancer": {"RingHashConfig": {"MinimumRingSize": 1024}}}, "MaximumRingSize"),
        (RESOLVER | {"LoadBalancer": {"LeastRequestConfig": {"ChoiceCount": 1}}}, "2 or more"),
        *((router(regex), "RE2") for regex in ("/a(", "*", "/(?!a)")),
        *((router(**{name: value}), "cannot be changed") for name, value in (("host", "a"), ("share", "100%"))),
        (DB | {"Meta": {"a": "b" * 100000}}, "at most 100000"),
        ([DB, DB], "keep one"),
        ('{"Kind": "service-defaults", "Name": "db", "MaxInboundConnections": NaN}', "not JSON"),
        ('{"Kind": "service-defaults", "Name": "db", "MaxInboundConnections": 1e999}', "too large"),
        (DB | {"UpstreamConfig": {"Overrides": [None]}}, "the item null"),
        (DB | {"Kind": "service-intentions", "Sources": [{"Name": "web", "Permissions": [[None]]}]}, "the item null"),
        pytest.param('{"a":' * 99 + "1" + "}" * 99, "allowed: at most 50", id="deep"),
        pytest.param("[" * 99_999, "not JSON", id="endless"),
    ],
)
def test_a_wrong_entry_deletes_nothing_and_hinders_no_other(entry, message):
    changes, said = plan({"wrong": entry, "right": WEB}, written(DB, "1"))
    assert changes == ["service-defaults/web PUT"]
    assert said.startswith("wrong: ")
    assert message in said
    assert "hunter2" not in said


@pytest.mark.parametrize(
    ("entry", "message"),
    [
        (router("(?=x)"), "a regular expression of RE2"),
        (DB | {"Kind": "service-router", "routes": [{"match": {"http": {"path_regex": "(?=x)"}}}]}, "RE2"),
        (router(share="100%"), "cannot be changed"),
        (RESOLVER | {"LoadBalancer": {"LeastRequestConfig": {"ChoiceCount": 1}}}, "2 or more"),
        (DB | {"UpstreamConfig": {"Overrides": [None]}}, "the item null"),
        (DB | {"Protocol": "tcp", "pro_tocol": "http"}, "two spellings"),
        (DB | {"Meta": "team"}, "must be a map"),
        (DB | {"apiVersion": "v1"}, "a Kubernetes resource"),
    ],
)
def test_a_team_and_the_stack_get_the_same_refusal(entry, message):
    assert message in first_problem(entry, TEAM)
    with pytest.raises(SettingsError, match=message):
        development(config_entries=[entry])


def test_a_team_and_the_stack_may_write_what_only_re2_accepts():
    entry = router(r"/[\w-.]+/\pL")
    assert first_problem(entry, TEAM) == ""
    assert development(config_entries=[entry]).config_entries == (entry,)


@pytest.mark.parametrize(("meta", "message"), [(MARK, "the stack has"), (None, "somebody else")])
def test_the_entries_of_others_stay(meta, message):
    changes, said = plan({"a": DB}, DB | {"Meta": meta}, WEB | {"Meta": meta}, written(RESOLVER))
    assert changes == ["service-resolver/db DELETE"]
    assert message in said


def test_the_event_has_consuls_reasons():
    _, said = plan(
        {"a": DB}, written(WEB), refusals={"service-defaults/db": "too long", "service-defaults/web": "in use"}
    )
    assert said.splitlines() == [
        "a: Consul refuses service-defaults/db: too long",
        "the removed entry service-defaults/web stays until no other needs it: in use",
    ]


@pytest.mark.parametrize(
    ("status", "reason", "refused"),
    [
        (500, "rpc error making call: Sources[0].Name is required", True),
        (400, "Request decoding failed: unexpected EOF", True),
        (500, "No cluster leader", False),
        (500, "EOF", False),
        (500, "rpc error making call: raft apply failed: node is not the leader", False),
        (500, "leadership transfer in progress", False),
        (500, "Raft leader not found in server lookup mapping", False),
        (500, "rpc error making call: raft is already shutdown", False),
        (500, "rpc error making call: write tcp 10.0.0.1:4711->10.0.0.2:8300: write: broken pipe", False),
        (403, "ACL not found", False),
        (403, "Permission denied: token lacks permission 'service:write' on \"db\"", True),
        (500, 'Subset "node is not the leader" is invalid', True),
        (500, "rpc error getting client: failed to get conn: connection reset by peer", False),
        (429, "rate limit exceeded", False),
    ],
)
def test_the_failure_of_a_server_is_not_the_teams_mistake(status, reason, refused):
    assert is_refusal(StatusError("Consul", status, reason)) == refused


KEYS = st.sampled_from(["Name", "name", "Kind", "Meta", "Routes", "Redirect", "Failover", "Service", "Peer", ""])
VALUES = st.recursive(
    st.sampled_from([None, True, False, 1, "", "db", "DB", "vault", "a\nb", *TEAM_KINDS]),
    lambda inner: st.lists(inner, max_size=2) | st.dictionaries(KEYS, inner, max_size=2),
    max_leaves=5,
)


@settings(derandomize=True)
@given(st.lists(VALUES | st.text() | st.dictionaries(KEYS, VALUES, max_size=2).map(lambda own: RESOLVER | own)))
def test_no_value_stops_the_sync_or_changes_a_foreign_service(values):
    changes, _ = plan({str(index): value for index, value in enumerate(values)} | {"right": WEB})
    assert [change for change in changes if "/db " not in change] == ["service-defaults/web PUT"]


ENTRIES = st.lists(st.sampled_from([DB, WEB, RESOLVER, router()]), unique_by=str)


@settings(derandomize=True)
@given(ENTRIES, ENTRIES, st.sampled_from(["1", "2"]))
def test_one_plan_leads_from_any_entries_of_the_team_to_any_others(old, new, version):
    live = {f"{each['Kind']}/{each['Name']}": written(each, version) for each in old}
    for change in plan_of({"a": new}, live.values()).changes:
        assert change.modify_index == (7 if change.id in live else 0)
        live[change.id] = change.entry
    left = [*filter(None, live.values())]
    assert len(left) == len(new)
    assert all(written(each) in left for each in new)
    assert plan({"a": new}, *left) == ([], f"Entries in effect: {len(new)}")


# Python's own regular expressions refuse most of the first list, and accept much of the second.
RE2 = [
    r"[\w-.]+",
    r"\pL\p{Greek}",
    r"a(?i)b",
    r"(?<n>a)\z",
    r"\Qa(\E",
    r"[[:alpha:]]",
    r"[]a]",
    r"\x{41}{2,}?",
    r"a{,2}",
]
NOT_RE2 = ["a++", "a{1001}", "a{3,1}", "[z-a]", "[a", "a)", "a\\", r"(a)\1", r"a\Z", "(?<=a)", "(?>a)", "(*)", "a|?"]
NOT_RE2 += [r"\p{}", r"\x{zz}", r"[\x7a-\x61]", r"[a-\d]", "[[:foo:]]"]


@pytest.mark.parametrize("pattern", [*RE2, *NOT_RE2])
def test_regular_expressions_are_judged_as_by_re2(pattern):
    assert is_re2(pattern) == (pattern in RE2)


@settings(derandomize=True)
@given(st.text("ab\\[]()?*+{}1,|^-:QEP<>"), st.sampled_from(RE2))
def test_a_pattern_keeps_its_verdict_beside_a_valid_one(pattern, valid):
    assert is_re2(f"(?:{valid})|{pattern}") == is_re2(pattern)


def test_a_caller_needs_an_owner_if_several_namespaces_could_take_its_name():
    def problem(**source):
        entry = {"Kind": "service-intentions", "Name": "db", "Sources": [{"Action": "allow", **source}]}
        return first_problem(entry, replace(TEAM, callers={"db", "vault"}))

    assert "add NAMESPACE/free to serviceLogins" in problem(Name="free")
    harmless = [{"Name": name} for name in ("vault", "*", "door_gateway")]
    harmless += [{"Name": "free", "Peer": "west"}, {"Name": "free", "Action": "deny"}]
    assert {problem(**source) for source in harmless} == {""}


def test_the_jwt_of_a_team_limits_its_callers_to_http():
    sources = [{"Name": "web", "Action": "allow"}]
    entry = {"Kind": "service-intentions", "Name": "db", "JWT": {"Providers": [{"Name": "a"}]}, "Sources": sources}
    (change,) = plan_of({"a": entry}, []).changes
    assert change.entry["Sources"][0].keys() == {"Name", "Permissions"}
    assert plan_of({"a": entry | {"Sources": None}}, []).changes[0].entry["Sources"] is None
