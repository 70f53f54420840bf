"""The config entries that the settings declare."""

import json
from typing import Any

import pulumi
import pytest

from consul_cluster.addons.config_entries.stack_entries import entries_file, mentions, stack_entries, unusable_entries
from consul_cluster.basics.identity import MARK
from consul_cluster.basics.naming import Naming
from tests.support.graph import PEERS, declare, development


def problems(**changes: Any) -> list[str]:
    return [*map(str, unusable_entries(Naming("consul", "consul"), development(**changes)))]


def test_an_intention_allows_its_sources_in_any_order() -> None:
    sources = [{"Name": "*", "Action": "allow"}, {"Name": "web", "Action": "allow"}]
    expected = [{"Kind": "service-intentions", "Name": "db", "Sources": sources, "Meta": MARK}]
    assert stack_entries(development(intentions={"db": ["web", "*"], "cache": []})) == expected


def test_entries_follow_those_on_which_they_may_depend() -> None:
    kinds = ["service-router", "service-splitter", "service-resolver", "service-defaults"]
    entries = [{"kind": kind, "name": "api"} for kind in kinds]
    settings = development(config_entries=entries, intentions={"api": ["web"]}, mesh_access_logs=True)
    assert [each["Kind"] for each in stack_entries(settings)] == ["proxy-defaults", *kinds[::-1], "service-intentions"]


def test_the_mark_and_the_access_logs_join_what_an_entry_has() -> None:
    entry = {"kind": "proxy-defaults", "access_logs": {"type": "stderr", "enabled": True}, "meta": {"team": "shop"}}
    settings = development(config_entries=[entry], mesh_access_logs=True)
    (merged,) = stack_entries(settings)
    assert (merged["access_logs"], merged["meta"]) == (entry["access_logs"], {"team": "shop", **MARK})
    assert merged.keys() == {"Kind", "Name", "access_logs", "meta"}
    assert settings.config_entries[0]["meta"] == {"team": "shop"}


def test_the_file_has_one_line_for_each_entry() -> None:
    entries = [{"Kind": "mesh", "Meta": {"note": "two\nlines"}}, {"Kind": "service-defaults", "Name": "api"}]
    lines = [line.partition(" ") for line in entries_file(development(config_entries=entries)).splitlines()]
    assert [(name, json.loads(body).get("Name")) for name, _, body in lines] == [
        ("mesh/mesh", None),
        ("service-defaults/api", "api"),
    ]


@pytest.mark.parametrize(
    ("name", "remedy"),
    [
        ("consul", "remove it"),
        ("default", "ServiceAccount"),
        ("consul-login", "ServiceAccount"),
        ("web-sidecar-proxy", "write web"),
    ],
)
def test_a_service_that_cannot_exist_is_refused(name: str, remedy: str) -> None:
    written = {"Kind": "service-intentions", "Name": "db", "sources": [{"name": name}]}
    for changes, place in (
        ({"intentions": {"db": ["*", name]}}, "intentions.db[1]"),
        ({"intentions": {name: ["web"]}}, "intentions"),
        ({"config_entries": [written]}, "configEntries[0].sources[0]"),
    ):
        (problem,) = problems(**changes)
        assert problem.startswith(f"consul-cluster:{place}")
        assert f'= "{name}" cannot be used' in problem
        assert remedy in problem


def test_a_setting_or_a_peer_can_give_a_reserved_name() -> None:
    assert problems(intentions={"db": ["default"]}, service_tokens=["default/2"]) == []
    written = {"Kind": "service-intentions", "Name": "db", "Sources": [{"Name": "default", "Peer": "west"}]}
    assert problems(config_entries=[written]) == []


def test_a_jwt_is_refused_for_tcp_and_limits_its_callers_to_http() -> None:
    sources = [{"name": "web", "action": "allow"}, {"name": "old", "action": "deny"}]
    written = {"Kind": "service-intentions", "Name": "db", "jwt": {"providers": [{"name": "a"}]}, "sources": sources}
    http = {"Kind": "service-defaults", "Name": "db", "Protocol": "http"}
    (problem,) = problems(config_entries=[written])
    assert "configEntries[0].jwt cannot be used: Consul ignores it for TCP: put {Kind: service-defaults" in problem
    assert "write it for each service" in problems(config_entries=[written | {"Name": "*"}])[0]
    assert problems(config_entries=[written, http]) == []
    any_path = [{"Action": "allow", "HTTP": {"PathPrefix": "/"}}]
    _, entry = stack_entries(development(config_entries=[written, http]))
    assert entry["sources"] == [{"name": "web", "Permissions": any_path}, sources[1]]


def test_an_entry_gets_the_checks_of_a_teams_entry() -> None:
    router = {"Kind": "service-router", "Name": "db", "Routes": [{"Match": {"HTTP": {"PathRegex": "(?=x)"}}}]}
    with pytest.raises(pulumi.RunError, match="a regular expression of RE2"):
        development(config_entries=[router])


def test_entries_that_would_not_fit_the_config_map_are_refused() -> None:
    sources = [f"web-{number}" for number in range(100)]
    with pytest.raises(pulumi.RunError, match="at most 256 KiB"):
        declare(development(intentions={f"db-{number}": sources for number in range(100)}))


def test_entries_change_only_the_acl_job() -> None:
    before, after = declare(development()), declare(development(intentions={"db": ["web"]}, mesh_access_logs=True))
    changed = {name for name, inputs in after.inputs.items() if before.inputs.get(name) != inputs}
    assert changed - {"Job consul-acl"} == {"ConsulCluster consul", "ConfigMap consul-acl", "Stash consul"}


def test_peers_restart_no_agent() -> None:
    before, after = declare(development()), declare(development(**PEERS))
    changed = {name.split()[0] for name, inputs in before.inputs.items() if after.inputs.get(name) != inputs}
    assert "NetworkPolicy" in changed
    assert "StatefulSet" not in changed


def test_peers_get_their_exports_and_can_be_callers() -> None:
    settings = development(**PEERS, intentions={"web": ["west/api", "api"]})
    intentions, exports = stack_entries(settings)
    assert [(each["Name"], each.get("Peer")) for each in intentions["Sources"]] == [("api", None), ("api", "west")]
    services = [{"Name": "web", "Consumers": [{"Peer": "west"}]}]
    assert exports == {"Kind": "exported-services", "Name": "default", "Services": services, "Meta": MARK}
    assert {mention.service for mention in mentions(settings)} == {"web", "api"}


def test_failover_joins_the_resolver_of_a_mesh() -> None:
    own = {"Kind": "service-resolver", "Name": "web", "ConnectTimeout": "3s"}
    settings = {"peers": {"west": {"namespace": "west"}}, "failover": {"web": ["west"]}}
    assert stack_entries(development(**settings)) == []
    mesh = {"client_namespaces": ("shop",), "mesh_namespaces": ("shop",), "register_pods": True}
    failover = {"Failover": {"*": {"Targets": [{"Peer": "west"}]}}, "Meta": MARK}
    assert stack_entries(development(**settings, **mesh, config_entries=[own])) == [own | failover]
