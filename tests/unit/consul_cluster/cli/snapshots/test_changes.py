"""A restore is shown as the keys, services and tokens that it would add, change and remove."""

import json
from dataclasses import dataclass, field
from typing import IO, Any

import pytest

from consul_cluster.basics.kubectl import Input
from consul_cluster.basics.naming import Naming
from consul_cluster.cli.server import Server
from consul_cluster.cli.snapshots.changes import Changes, changed_keys, compare, missing_services, other_changes


def test_each_kind_of_change_has_its_number_and_the_first_names(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("consul_cluster.cli.snapshots.changes._SHOWN", 2)
    found = compare("keys", {"a": 1, "b": 1, "c": 1, "d": 1, "same": 1}, {"new": 1, "a": 2, "same": 1})
    assert found == Changes("keys", added=["new"], changed=["a"], removed=["b", "c", "d"])
    assert str(found).splitlines() == [
        "keys: 1 added, 1 changed, 3 removed",
        "  + new",
        "  ~ a",
        "  - b",
        "  - c",
        "  - … and 1 more",
    ]


def token(id_: str, description: str, index: int = 1) -> dict[str, Any]:
    return {"AccessorID": id_, "Description": description, "SecretID": f"secret-{id_}", "ModifyIndex": index}


def entry(key: str, value: str) -> dict[str, Any]:
    return {"key": key, "flags": 0, "value": value}


@dataclass(frozen=True)
class FakeServer(Server):
    """A server with `keys`, one agent, and a node without an agent that has services."""

    naming: Naming = field(default_factory=lambda: Naming("consul", "shop"))
    keys: dict[str, str] = field(default_factory=dict[str, str])
    ports: dict[str, int] = field(default_factory=dict[str, int])
    tokens: list[dict[str, Any]] | None = None
    instances: dict[str, list[dict[str, str]]] = field(default_factory=dict[str, list[dict[str, str]]])
    """The instances of each service in the catalog."""

    def run(self, script: str, *arguments: str, stdin: Input = None, stdout: IO[bytes] | None = None) -> str:
        """Return the keys, or the tokens: nothing if ACLs are disabled."""
        if "kv export" in script:
            (prefix,) = arguments
            return json.dumps([entry(key, value) for key, value in self.keys.items() if key.startswith(prefix)])
        if "for url" in script:
            return "".join(json.dumps(self.instances[url.rpartition("/")[2]]) + "\n" for url in arguments)
        return "" if self.tokens is None else json.dumps(self.tokens)

    def call(self, path: str, method: str = "GET", body: object = None) -> Any:
        """Answer a call."""
        return {
            "agent/members": [{"Name": "consul-0", "Tags": {"id": "own"}}],
            "health/state/any": [{"Node": "consul-0", "CheckID": "serfHealth"}, {"Node": "main/frame", "CheckID": "x"}],
            "catalog/nodes": [{"Node": "consul-0"}, {"Node": "main/frame"}],
            "catalog/node-services/main%2Fframe": {
                "Node": {"Node": "main/frame", "Address": "10.0.0.1"},
                "Services": [{"ID": name, "Port": port, "ModifyIndex": id(self)} for name, port in self.ports.items()],
            },
        }[path]


def test_newer_keys_stay_if_only_a_prefix_is_restored() -> None:
    now = FakeServer(keys={"app/newer": "1", "app/other": "1", "app/same": "1", "else": "1"})
    then = FakeServer(keys={"app/lost": "2", "app/other": "2", "app/same": "1", "else": "2"})
    changes, entries = changed_keys(now, then, "app/")
    assert changes == Changes("keys", added=["app/lost"], changed=["app/other"], removed=[])
    assert entries == [entry("app/lost", "2"), entry("app/other", "2")]
    changes, _ = changed_keys(now, then)
    assert changes == Changes("keys", added=["app/lost"], changed=["app/other", "else"], removed=["app/newer"])


def test_what_agents_and_the_stack_create_again_is_no_change() -> None:
    own = token("1", "consul-cluster server")
    now = FakeServer(ports={"db": 1, "cache": 2}, tokens=[own, token("2", "web")])
    then = FakeServer(
        ports={"db": 3, "cache": 2}, tokens=[token("3", "Initial Management Token"), token("2", "web", 7)]
    )
    services, tokens = other_changes(now, then, [])
    assert (services.added, services.changed, services.removed) == ([], ["db on main/frame"], [])
    assert (tokens.added, tokens.changed, tokens.removed) == ([], [], [])


def test_a_changed_token_is_named_without_its_secret() -> None:
    now, then = (
        FakeServer(tokens=[token("2", "web"), token("3", "")]),
        FakeServer(tokens=[token("2", "web") | {"Roles": []}]),
    )
    _, tokens = other_changes(now, then, [])
    assert str(tokens).splitlines()[1:] == ["  ~ 2 web", "  - 3"]


def test_without_acls_there_are_no_tokens() -> None:
    _, tokens = other_changes(FakeServer(), FakeServer(), [])
    assert tokens == Changes("tokens that the stack did not create", [], [], [])


def registration(node: str, id_: str, **parts: dict[str, Any]) -> dict[str, Any]:
    return {"Node": node, "ID": id_, "NodeMeta": None, "Service": None, "Check": None} | parts


def test_services_of_another_cluster_are_missing_until_they_are_registered_here() -> None:
    registrations = [
        registration("old-0", "other", Check={"CheckID": "serfHealth"}),
        *(registration("old-0", "other", Service={"Service": name}) for name in ("consul", "api", "left", "web")),
        registration("main/frame", "", Service={"Service": "payroll"}),
    ]
    there, here = {"Node": "old-0", "ID": "other"}, {"Node": "consul-client-0", "ID": "own"}
    server = FakeServer(instances={"api": [there, here], "left": [there], "web": []})
    assert missing_services(server, registrations).splitlines() == [
        "services to register with this cluster, if they still run: 2",
        "  ! left",
        "  ! web",
    ]


def test_nodes_of_another_cluster_are_not_added() -> None:
    sync = registration("main/frame", "", NodeMeta={"external-source": "kubernetes"})
    services, _ = other_changes(FakeServer(), FakeServer(ports={"synced": 1}), [sync])
    assert services.added == []
