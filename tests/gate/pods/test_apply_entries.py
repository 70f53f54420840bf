"""The script that writes config entries, in the shell of Consul's image, against a real Consul with ACLs."""

from collections.abc import Iterator
from pathlib import Path
from random import Random
from secrets import randbelow
from typing import Any

import pytest
import yaml

from consul_cluster.addons.config_entries import SCRIPTS
from consul_cluster.addons.config_entries.add_on import entries_step
from consul_cluster.addons.config_entries.names import KINDS
from consul_cluster.addons.config_entries.stack_entries import entries_file
from consul_cluster.addons.team_rules.team_services import TEAM_MARK
from consul_cluster.basics.identity import MARK
from consul_cluster.resources.consul.acl_tokens import STEP_REFUSED
from consul_cluster.resources.kubernetes.scripts import shell
from tests.support.dev_agent import DevAgent, dev_agent
from tests.support.parsed_settings import parse
from tests.support.scripts import write_program
from tests.support.settings import as_config
from tests.support.stack import PROJECT_DIR

PROGRAM = shell(SCRIPTS / "apply_entries.sh")

Entry = dict[str, Any]


def defaults(name: str, protocol: str = "http") -> Entry:
    return {"Kind": "service-defaults", "Name": name, "Protocol": protocol}


def splitter(name: str, *targets: Entry) -> Entry:
    return {"Kind": "service-splitter", "Name": name, "Splits": [{"Weight": 50, **target} for target in targets]}


def resolver(name: str, *subsets: str) -> Entry:
    filters = {subset: {"Filter": f"Service.Meta.version == {subset}"} for subset in subsets}
    return {"Kind": "service-resolver", "Name": name, "ConnectTimeout": "15s", "Subsets": filters}


def router(name: str, target: str) -> Entry:
    route = {"match": {"http": {"path_prefix": "/v2"}}, "destination": {"service": target, "request_timeout": "3s"}}
    return {"kind": "service-router", "name": name, "routes": [route]}


def by_path(name: str) -> Entry:
    permission = {"Action": "allow", "HTTP": {"PathPrefix": "/v2"}}
    return {"Kind": "service-intentions", "Name": name, "Sources": [{"Name": "web", "Permissions": [permission]}]}


CANARY = splitter("api", {"Service": "api"}, {"Service": "next"})


class Agent(DevAgent):
    """A Consul with config entries."""

    def apply(self, *entries: Entry, **others: Any) -> tuple[int, str]:
        """Return the exit code and the output of the script for these settings."""
        settings = parse(as_config({"configEntries": entries, **others}))
        (self.folder / "entries").write_text(entries_file(settings))
        # In a pod, the temporary agent has the loopback for itself.
        own = {"ENTRIES": str(self.folder / "entries"), "TRIAL_IP": f"127.{randbelow(250) + 1}.{randbelow(250)}.200"}
        return self.run(
            PROGRAM, {**entries_step(settings).environment, **own, "STEP_TIMEOUT": "5", "REFUSED": str(STEP_REFUSED)}
        )

    def applied(self, *entries: Entry, **others: Any) -> dict[str, Entry]:
        """Run the script, which must succeed, and return Consul's entries."""
        assert self.apply(*entries, **others) == (0, "")
        return self.entries()

    def refused(self, *entries: Entry, **others: Any) -> str:
        """Run the script, which must fail and change nothing, and return its output."""
        before = self.entries()
        code, said = self.apply(*entries, **others)
        assert (code, self.entries()) == (STEP_REFUSED, before), said
        return said

    def entries(self) -> dict[str, Entry]:
        """Return Consul's entries by KIND/NAME."""
        listed = (entry for kind in KINDS for entry in self.api.get(f"config/{kind}").json())
        return {f"{entry['Kind']}/{entry.get('Name', 'mesh')}": entry for entry in listed}

    def write(self, entry: Entry) -> None:
        """Write an entry by hand."""
        self.api.put("config", json=entry).raise_for_status()

    def allows(self, source: str, destination: str) -> bool:
        """Return whether the intentions allow a connection."""
        names = {"source": source, "destination": destination}
        return self.api.get("connect/intentions/check", params=names).json()["Allowed"]


@pytest.fixture
def agent(tmp_path: Path) -> Iterator[Agent]:
    with dev_agent(tmp_path) as running:
        yield Agent(**vars(running))


def test_intentions_follow_the_setting(agent: Agent) -> None:
    assert agent.applied() == {}
    agent.applied(intentions={"db": ["web"], "*": ["admin"], "login": ["*"]})
    allowed = [("web", "db"), ("admin", "db"), ("admin", "web"), ("other", "login")]
    assert [pair for pair in [*allowed, ("db", "web"), ("other", "db")] if agent.allows(*pair)] == allowed
    assert [*agent.applied(intentions={"db": ["api"], "login": []})] == ["service-intentions/db"]
    assert (agent.allows("api", "db"), agent.allows("web", "db")) == (True, False)
    assert agent.applied() == {}


def test_every_kind_is_written_once_and_deleted(agent: Agent) -> None:
    listener = {"Port": 8080, "Protocol": "http", "Services": [{"Name": "api"}]}
    entries = [
        {"Kind": "exported-services", "Services": [{"Name": "db", "Consumers": [{"Peer": "west"}]}]},
        {"Kind": "terminating-gateway", "Name": "out", "Services": [{"Name": "billing"}]},
        {"Kind": "ingress-gateway", "Name": "in", "Listeners": [listener]},
        by_path("api") | {"JWT": {"Providers": [{"Name": "login"}]}},
        router("api", "next"),
        CANARY,
        resolver("next", "v1"),
        defaults("db", "tcp") | {"meta": {"team": 'a "b" \\ ü\n'}},
        {"Kind": "jwt-provider", "Name": "login", "JSONWebKeySet": {"Local": {"JWKS": "e30="}}},
        {"kind": "proxy-defaults", "config": {"protocol": "http"}, "access_logs": {"type": "stderr"}},
        {"Kind": "mesh", "TLS": {"Incoming": {"TLSMinVersion": "TLSv1_3"}}},
    ]
    ports = [{"port": 443, "tlsSecret": "tls", "routes": [{"service": "next"}]}, {"port": 5432, "service": "db"}]
    others = {"meshAccessLogs": True, "apiGateways": {"door": {"listeners": ports}}}
    written = agent.applied(*entries, **others)
    assert [*dict.fromkeys(entry["Kind"] for entry in written.values())] == [*KINDS]
    assert agent.allows("door_gateway", "db")
    assert all(entry["Meta"].items() >= MARK.items() for entry in written.values())
    assert written["service-defaults/db"]["Meta"]["team"] == 'a "b" \\ ü\n'
    assert written["proxy-defaults/global"]["AccessLogs"] == {"Enabled": True, "Type": "stderr"}
    # Consul adds a status to a gateway and to its routes, so it takes each write of them for a change.
    again = agent.applied(*entries, **others)
    for entry in (entry for entry in (*written.values(), *again.values()) if "Status" in entry):
        del entry["Status"], entry["ModifyIndex"], entry["Hash"]
    assert again == written
    assert agent.applied() == {}


def test_the_temporary_agent_accepts_what_consul_lists(agent: Agent) -> None:
    """Otherwise it would lack an entry of others on which one of the stack depends."""
    agent.write({"Kind": "proxy-defaults", "Name": "global", "Config": {"protocol": "http"}})
    agent.write(resolver("api", "v1", "v2"))
    assert "service-splitter/api" in agent.applied(splitter("api", {"ServiceSubset": "v1"}, {"ServiceSubset": "v2"}))


def test_the_examples_of_the_manual_are_accepted(agent: Agent) -> None:
    blocks = (PROJECT_DIR / "docs/how-to/addons/intentions.md").read_text().split("```yaml\n")[1:]
    examples = [yaml.safe_load(block.partition("```")[0]) for block in blocks]
    assert agent.applied(**{key.partition(":")[2]: value for each in examples for key, value in each.items()})


def test_a_protocol_changes_below_entries_that_need_it(agent: Agent) -> None:
    def tied(protocol: str) -> list[Entry]:
        services = [defaults(name, protocol) for name in ("api", "next", "edge")]
        return [*services, CANARY, router("edge", "api"), by_path("api"), defaults("other"), router("other", "other")]

    before, after = agent.applied(*tied("http")), agent.applied(*tied("grpc"))
    assert after.keys() == before.keys()
    assert after["service-defaults/next"]["Protocol"] == "grpc"
    for untouched in ("service-router/other", "service-intentions/api"):
        assert after[untouched] == before[untouched]
    plain = agent.applied(defaults("api", "tcp"), intentions={"api": ["web"]})
    assert [*plain] == ["service-defaults/api", "service-intentions/api"]


def test_subsets_are_replaced(agent: Agent) -> None:
    routers: set[int] = set()
    for old, new in (("v1", "v2"), ("v2", "v3"), ("blue", "green")):
        split = splitter("api", {"ServiceSubset": old}, {"ServiceSubset": new})
        entries = agent.applied(defaults("api"), resolver("api", old, new), split, router("api", "api"))
        routers.add(entries["service-router/api"]["CreateIndex"])
        assert {*entries["service-resolver/api"]["Subsets"]} == {old, new}
    assert len(routers) == 1


def valid_entries(random: Random) -> Iterator[Entry]:
    """Yield entries of three services that route, split and fail over to each other."""
    names, protocol = ["a", "b", "c"], random.choice(["http", "grpc", "tcp"])
    if random.random() < 0.4:
        yield {"Kind": "proxy-defaults", "Config": {"protocol": protocol}}
    else:
        yield from (defaults(name, protocol) for name in names)
    subsets = {name: random.sample(["v1", "v2", "v3", "v4"], 2) for name in names if random.random() < 0.7}

    def target(first: int) -> Entry:
        name = random.choice(names[first:])
        uses_subset = name in subsets and random.random() < 0.7
        return {"Service": name} | ({"ServiceSubset": random.choice(subsets[name])} if uses_subset else {})

    for index, name in enumerate(names):
        if name in subsets:
            failover = {"Failover": {"*": target(index + 1)}} if index < 2 and random.random() < 0.4 else {}
            yield resolver(name, *subsets[name]) | failover
        if protocol == "tcp":
            continue
        if (one := target(index)) != (other := target(index)) and random.random() < 0.6:
            yield splitter(name, one, other)
        if random.random() < 0.5:
            yield {"Kind": "service-router", "Name": name, "Routes": [{"Destination": target(0)}]}
        if random.random() < 0.4:
            yield by_path(name)


def test_any_valid_set_can_follow_any_other(agent: Agent) -> None:
    random = Random(1)  # noqa: S311 - a seed for tests
    for _ in range(12):
        entries = [*valid_entries(random)]
        assert len(agent.applied(*entries)) == len(entries)


@pytest.mark.parametrize(
    ("entries", "reason"),
    [
        ([defaults("api") | {"Protocl": "x"}], 'write service-defaults/api: Request decoding failed: 1 error occurred'),
        ([defaults("api"), splitter("api", {})], "write service-splitter/api: the sum of all split weights must be"),
        ([defaults("api"), defaults("next", "grpc"), CANARY], "uses inconsistent protocols"),
        ([CANARY], "does not permit advanced routing"),
        ([by_path("db")], "write service-intentions/db: service \"db\" has protocol \"tcp\""),
    ],
    ids=["unknown key", "bad value", "two protocols", "no protocol", "paths without HTTP"],
)  # fmt: skip
def test_a_bad_set_changes_nothing(agent: Agent, entries: list[Entry], reason: str) -> None:
    agent.applied(defaults("api"), defaults("next"), CANARY, intentions={"cache": ["web"]})
    assert reason in agent.refused(*entries, intentions={"queue": ["web"]})


def test_entries_of_others_stay(agent: Agent) -> None:
    agent.write({"Kind": "service-intentions", "Name": "DB", "Sources": [{"Name": "web", "Action": "allow"}]})
    agent.write({"Kind": "proxy-defaults", "Name": "global", "Config": MARK})
    agent.write(defaults("by hand/1") | {"Meta": {"managed-by": "terraform"}})
    foreign = agent.entries()
    assert "did not write them: service-intentions/db\n" in agent.refused(intentions={"db": ["api"], "api": ["web"]})
    assert "did not write them: proxy-defaults/global\n" in agent.refused(meshAccessLogs=True)
    agent.applied(intentions={"api": ["web"]})
    assert agent.applied() == foreign


def test_an_entry_stays_on_which_one_of_others_depends(agent: Agent) -> None:
    agent.applied(defaults("api"), intentions={"db": ["web"]})
    agent.write(router("api", "api"))
    assert 'Cannot delete service-defaults/api: discovery chain "api"' in agent.refused()


def test_the_mark_hands_an_entry_over(agent: Agent) -> None:
    agent.write(defaults("api") | {"Meta": MARK})
    assert agent.applied(defaults("api", "grpc"))["service-defaults/api"]["Protocol"] == "grpc"


def fail_calls(agent: Agent, pattern: str, times: int) -> None:
    """Let the first calls of curl whose arguments match a pattern fail, as during an election."""
    log = agent.folder / "failed"
    failing = f'echo >>{log}; [ "$(wc -l <{log})" -gt {times} ] || {{ echo No leader; exit 22; }}'
    write_program(
        agent.folder / "bin", "curl", f'case "$*" in {pattern}) {failing} ;; esac\nexec "${{0%/*}}/image/curl" "$@"'
    )


def test_a_failed_write_is_repeated_until_the_time_is_over(agent: Agent) -> None:
    write = f"*:{agent.api.base_url.port}/*PUT*"
    fail_calls(agent, write, 1)
    agent.applied(intentions={"db": ["web"]})
    fail_calls(agent, write, 99)
    said = "The config entries are not in place after 5 s:\nCannot write service-intentions/db: No leader\n"
    assert agent.apply(intentions={"db": ["api"]}) == (1, said)


def test_only_entries_need_the_temporary_agent(agent: Agent) -> None:
    write_program(agent.folder / "bin", "consul", "echo broken; exit 1")
    assert agent.applied() == {}
    code, said = agent.apply(intentions={"db": ["web"]})
    assert (code, agent.entries()) == (1, {})
    assert "The temporary agent that validates the config entries does not start: broken" in said


def test_the_stack_leaves_the_entries_of_teams_unless_they_are_in_its_way(agent):
    mesh = {"clientNamespaces": ["shop"], "meshNamespaces": ["shop"], "teamRules": True}
    teams = mesh | {"serviceLogins": ["shop/api", "shop/next", "shop/db"]}
    for entry in (defaults("api"), defaults("next"), CANARY, by_path("api"), defaults("db"), by_path("db")):
        agent.write(entry | {"Meta": {"managed-by": TEAM_MARK, "config-map": "shop/rules"}})
    before = agent.entries()
    assert agent.applied(**teams) == before
    assert "must be 100" in agent.refused(splitter("db", {}), **teams)
    after = agent.applied(defaults("api", "tcp"), **teams)
    assert after["service-defaults/api"]["Meta"] == MARK
    assert before.keys() - after.keys() == {"service-splitter/api", "service-intentions/api"}
    assert [*agent.applied(**mesh, serviceLogins=["shop/next"])] == ["service-defaults/next"]
    assert agent.applied() == {}
