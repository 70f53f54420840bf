"""`consul-cluster peer`, with made-up stacks and servers: who dials, under which names, and what is refused."""

from dataclasses import dataclass, field
from datetime import UTC, datetime
from itertools import count
from typing import Any

import pytest
from typer.testing import CliRunner

from consul_cluster.basics.naming import Naming
from consul_cluster.cli.commands import app
from consul_cluster.cli.recorded_clusters import RecordedCluster
from consul_cluster.cli.terminal import OperationError

FAR = {"namespace": "", "addresses": ["10.0.0.0/8"]}
NOW = 1_800_000_000
MESSAGES = (datetime.fromtimestamp(NOW + number, UTC).isoformat() for number in count())


def near(namespace: str) -> dict[str, Any]:
    return {"namespace": namespace, "addresses": []}


@dataclass
class Stack:
    """A stack and its server, which hears from a peer whenever it is asked."""

    namespace: str
    settings: dict[str, Any]
    context: str | None = None
    host: str = "10.0.0.1"
    refusal: str = ""
    state: str = "ACTIVE"
    news: tuple[str, ...] = ("LastReceive",)
    peerings: dict[str, dict[str, Any]] = field(default_factory=dict)
    answers: dict[str, Any] = field(default_factory=dict)
    changes: list[str] = field(default_factory=list)
    addresses: list[str] = field(default_factory=list)

    def run(self, _date: str) -> str:
        return str(NOW)

    def call(self, path: str, method: str = "GET") -> Any:
        if method == "DELETE":
            self.changes.append(f"delete {path.partition('/')[2]}")
            del self.peerings[path.partition("/")[2]]
        if path == "peerings":
            nothing = dict.fromkeys(("LastHeartbeat", "LastReceive", "ImportedServices"))
            stream = {"StreamStatus": nothing | dict.fromkeys(self.news, next(MESSAGES))}
            return [each | {"Name": name} | stream for name, each in self.peerings.items()]
        return {"Servers": [{"Address": f"{self.host}:8300"}]} if "raft" in path else self.answers.get(path, [])

    def post_secret(self, path: str, body: dict[str, Any]) -> Any:
        if self.refusal:
            raise OperationError(self.refusal)
        dials = "PeeringToken" in body
        self.changes.append(f"{'dial' if dials else 'accept'} {body['PeerName']}")
        self.peerings[body["PeerName"]] = peering(self.state, dials=dials)
        self.addresses = body.get("ServerExternalAddresses", [])
        return {"PeeringToken": "secret"}


def peering(state: str = "ACTIVE", *, dials: bool) -> dict[str, Any]:
    return {"State": state, "PeerServerAddresses": ["10.0.0.1:8503"] if dials else None}


@pytest.fixture
def stacks(monkeypatch: pytest.MonkeyPatch) -> dict[str, Stack]:
    stacks = {"east": Stack("a", {"peers": {"west": near("b")}}), "west": Stack("b", {"peers": {"east": near("a")}})}

    def cluster_of(name: str, *_choice: str | None) -> RecordedCluster:
        if name not in stacks:
            raise OperationError(f"no stack named {name}")
        settings = stacks[name].settings | {"domain": "consul"}
        return RecordedCluster(Naming("consul", stacks[name].namespace), {"ca": name}, settings=settings)

    def server_of(name: str, _cluster: RecordedCluster, context: str | None) -> Stack:
        if stacks[name].context != context:
            raise OperationError("no such pod")
        return stacks[name]

    monkeypatch.setattr("consul_cluster.cli.peering.sides.cluster_of", cluster_of)
    monkeypatch.setattr("consul_cluster.cli.peering.sides.server_of", server_of)
    monkeypatch.setattr("time.sleep", lambda _seconds: None)
    return stacks


def peer(*arguments: str, code: int = 0) -> str:
    result = CliRunner().invoke(app, ["peer", *arguments])
    assert result.exit_code == code, result.output
    return " ".join(result.output.split())


def changes(stacks: dict[str, Stack]) -> list[list[str]]:
    return [stack.changes for stack in stacks.values()]


@pytest.mark.parametrize("order", [("east", "west"), ("west", "east")])
def test_the_order_of_the_stacks_does_not_decide_who_dials(stacks: dict[str, Stack], order: tuple[str, str]) -> None:
    assert "In stack east: SERVICE.service.west.peer.consul" in peer(*order)
    assert changes(stacks) == [["accept west"], ["dial east"]]


@pytest.mark.parametrize("order", [("eu/prod", "us/prod"), ("us/prod", "eu/prod")])
def test_nor_does_it_if_both_have_one_name_and_namespace(stacks: dict[str, Stack], order: tuple[str, str]) -> None:
    stacks |= {name: Stack("consul", {"peers": {"prod": FAR}}) for name in order}
    assert "Stack us/prod dials" in peer(*order)


def test_across_two_kubernetes_the_side_with_load_balancers_accepts(stacks: dict[str, Stack]) -> None:
    stacks["east"].settings = {"peers": {"west": FAR}}
    stacks["west"].settings = {"peers": {"east": FAR}, "serverAddresses": ["10.0.0.1"]}
    peer("east", "west")
    assert changes(stacks) == [["dial west"], ["accept east"]]


@pytest.mark.parametrize(
    ("east", "west", "expected"),
    [
        (peering(dials=True), peering(dials=False), [["dial west"], ["accept east"]]),
        (peering("FAILING", dials=False), None, [["accept west"], ["dial east"]]),
        (None, peering("TERMINATED", dials=True), [["accept west"], ["delete east", "dial east"]]),
        (peering("FAILING", dials=True), None, [["delete west", "accept west"], ["dial east"]]),
    ],
    ids=["works the other way round", "one side has lost it", "ended", "broken the other way round"],
)
def test_a_peering_is_deleted_only_if_it_cannot_be_mended(stacks: dict[str, Stack], east, west, expected) -> None:
    stacks["east"].peerings, stacks["west"].peerings = {"west": east} if east else {}, {"east": west} if west else {}
    peer("east", "west")
    assert changes(stacks) == expected


def test_a_peering_with_heartbeats_keeps_its_direction_although_it_is_failing(stacks: dict[str, Stack]) -> None:
    east, west = stacks.values()
    east.state, east.news = "FAILING", ("LastHeartbeat",)
    east.peerings, west.peerings = {"west": peering("FAILING", dials=True)}, {"east": peering(dials=False)}
    peer("east", "west")
    assert changes(stacks) == [["dial west"], ["accept east"]]


@pytest.mark.parametrize(("news", "code"), [(("LastReceive",), 1), (("LastReceive", "LastHeartbeat"), 0)])
def test_a_failing_peering_works_if_heartbeats_arrive(stacks: dict[str, Stack], monkeypatch, news, code: int) -> None:
    monkeypatch.setattr("consul_cluster.cli.peering.handshake._TIMEOUT_SECONDS", 0)
    stacks["east"].state, stacks["east"].news = "FAILING", news
    assert ("did not hear from west" in peer("east", "west", code=code)) == bool(code)


@pytest.mark.parametrize(("host", "fixed"), [("10.0.0.1", []), ("[fd00::1]", ["[fd00::1]:8503"])])
def test_only_addresses_of_ipv6_are_fixed(stacks: dict[str, Stack], host: str, fixed: list[str]) -> None:
    stacks["east"].host = host
    peer("east", "west")
    assert stacks["east"].addresses == fixed


def test_a_peer_is_found_by_its_namespace_or_by_the_option(stacks: dict[str, Stack]) -> None:
    stacks["east"].settings = {"peers": {"north": near("c"), "us": near("b")}}
    stacks["west"].settings = {"peers": {"eu": FAR}}
    assert "if one of eu means stack east, pass it in --names" in peer("east", "west", code=1)
    peer("east", "west", "--names", "eu,")
    assert changes(stacks) == [["accept us"], ["dial eu"]]


@pytest.mark.parametrize("options", [[], ["--end"], ["--contexts", ",two"], ["--contexts", ",two", "--end"]])
def test_a_stack_is_not_taken_for_a_peer_with_its_namespace_in_another_kubernetes(stacks, options) -> None:
    east = stacks["east"]
    east.settings, east.peerings = {"peers": {"local": near("b"), "us": FAR}}, {"local": peering(dials=False)}
    stacks["west"].settings, stacks["west"].context = {"peers": {"east": FAR}}, "two"
    assert "in --names" in peer("east", "west", *options, code=1)
    assert east.changes == []


@pytest.mark.parametrize(
    ("peers", "arguments", "message"),
    [
        ({}, ["east", "west"], "has no entry west: add the entry, and run pulumi up --stack east"),
        ({"west": near("c")}, ["east", "west"], "is c, but stack west has the namespace b"),
        ({"west": FAR}, ["east", "west", "--names", "west,east"], "swap the two values of --names"),
        ({"west": FAR}, ["east", "west", "--names", ",us"], "pass it in --names, in the order of the stacks"),
        ({"us": near("b")}, ["east", "west"], "No server of stack west answers"),
        ({"west": FAR}, ["east", "east"], "are the same cluster"),
        ({"west": FAR}, ["east", "west"], "no such pod If the stack is in another context, name both in"),
        ({"west": FAR}, ["east", "west", "--contexts", "two, one"], "is in the context one, not in the context two"),
        ({"west": FAR}, ["east", "west", "--contexts", ",one"], "is in the context one, not in kubectl's current"),
    ],
)
def test_a_refusal_changes_nothing(stacks: dict[str, Stack], peers, arguments: list[str], message: str) -> None:
    stacks["east"].settings, stacks["east"].context, stacks["west"].context = {"peers": peers}, "one", "two"
    assert message in peer(*arguments, code=1)
    assert changes(stacks) == [[], []]


def test_one_context_for_two_stacks_is_refused(stacks: dict[str, Stack]) -> None:
    assert "write FIRST,SECOND" in peer("east", "west", "--contexts", "one", code=2)


@pytest.mark.parametrize(
    ("refusal", "message"),
    [
        ("dial tcp: i/o timeout", "The servers of stack west must reach port 8503 of 10.0.0.1"),
        ("cannot create a peering within the same cluster", "one has restored a snapshot of the other"),
    ],
)
def test_a_failed_handshake_says_what_to_check(stacks: dict[str, Stack], refusal: str, message: str) -> None:
    stacks["west"].refusal = refusal
    assert message in peer("east", "west", code=1)


@pytest.mark.parametrize(
    ("export", "meshes", "warning"),
    [
        ("*", [], ""),
        ("db", [], "web cannot fail over: add it to peers.east.exports of stack west"),
        ("web", ["east"], "stack west has no meshNamespaces"),
        ("web", ["east", "west"], "add east/CALLER to its setting intentions.web"),
        ("web", ["east", "west"], "It allows only services that do not run there: shpo"),
        ("web", ["east", "west"], "cannot fail over: no gateway is healthy"),
        ("web", ["east", "west"], "it has no pod in the mesh of stack west"),
    ],
)
def test_a_warning_names_what_failover_lacks(stacks: dict[str, Stack], export: str, meshes, warning: str) -> None:
    stacks["east"].settings["failover"] = {"web": ["west"], "cache": ["north"]}
    stacks["east"].answers = {"catalog/services": {"shop": []}}
    stacks["west"].answers = {
        "config/exported-services": [{"Services": [{"Name": export, "Consumers": [{"Peer": "east"}]}]}],
        "config/service-intentions": [
            {"Name": "web", "Sources": [{"Name": "shop", "Peer": "east", "Action": "deny"}, {"Name": "*"}]},
            {"Name": "*", "Sources": [{"Name": "shpo", "Peer": "east", "Action": "allow"}]},
        ],
    }
    for name in meshes:
        stacks[name].settings["meshNamespaces"] = ["shop"]
    printed = peer("east", "west")
    assert warning in printed if warning else "warning" not in printed


def test_the_end_needs_only_one_of_the_stacks(stacks: dict[str, Stack]) -> None:
    peer("east", "west")
    del stacks["west"]
    printed = peer("east", "west", "--end", code=1)
    assert "The peering is not ended in stack west. no stack named west" in printed
    assert stacks["east"].peerings == {}


@pytest.mark.parametrize(("names", "message"), [(",", "if one of us means stack west"), ("us,east", "swap the two")])
def test_an_end_that_does_not_know_the_name_fails_and_says_so(stacks: dict[str, Stack], names, message: str) -> None:
    stacks["east"].settings, stacks["east"].peerings = {"peers": {"us": near("b")}}, {"us": peering(dials=False)}
    stacks["west"].context = "down"
    assert message in peer("east", "west", "--end", "--names", names, code=1)
    assert "Stack east has ended its peering" in peer("east", "west", "--end", "--names", ",us", code=1)
