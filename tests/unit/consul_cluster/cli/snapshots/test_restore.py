"""A snapshot is restored: the agents and tokens of another cluster go, those of this cluster are registered again."""

import json
from collections.abc import Iterator
from contextlib import nullcontext
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import IO, Any
from unittest.mock import Mock

import pytest

from consul_cluster.basics.kubectl import Input
from consul_cluster.basics.naming import Naming
from consul_cluster.cli.recorded_clusters import RecordedCluster
from consul_cluster.cli.server import Server
from consul_cluster.cli.snapshots.own_tokens import own_tokens
from consul_cluster.cli.snapshots.restore import restore
from consul_cluster.cli.terminal import OperationError, run
from consul_cluster.resources.consul.acl_tokens import STEP_REFUSED
from tests.support.graph import record_of

OWN_TOKEN, FOREIGN_TOKEN = "own-secret", "foreign-secret"

# The Job whose pod creates the tokens.
POD = "job.batch/east-acl-x"

VOLUMES = [
    {"name": "tls", "secret": {"secretName": "east"}},
    {"name": "tokens", "secret": {"secretName": "east-acl-2"}},
]
JOB: dict[str, Any] = {
    "apiVersion": "batch/v1",
    "kind": "Job",
    "metadata": {"name": "east-acl-1"},
    "spec": {
        "template": {
            "metadata": {"labels": {"app.kubernetes.io/name": "east-acl"}},
            "spec": {"containers": [{"command": ["sh", "-c", "make_all"]}], "volumes": VOLUMES},
        },
    },
}
CLUSTER = RecordedCluster(Naming("east", "shop"), {}, record_of({"aclEnabled": True, "serverReplicas": 3}), acl_job=JOB)


def node(name: str, id_: str) -> dict[str, Any]:
    return {"Node": name, "ID": id_}


def member(name: str, id_: str, status: int = 1) -> dict[str, Any]:
    return {"Name": name, "Tags": {"id": id_}, "Status": status}


def client(name: str, container: str) -> dict[str, Any]:
    """Return the pod of a client."""
    status = {"name": "consul", "containerID": container, "ready": container != "starting"}
    return {"metadata": {"name": name}, "status": {"containerStatuses": [status]} if container != "pending" else {}}


# The agents in the snapshot.
REGISTRATIONS = [
    node(name, id_) | {"NodeMeta": None, "Check": {"CheckID": "serfHealth"}}
    for name, id_ in (("east-0", "old"), ("east-9", "gone"))
]


@dataclass(frozen=True)
class FakeServer(Server):
    """The first server of a cluster with two agents, after another cluster's snapshot was restored."""

    naming: Naming = field(default_factory=lambda: Naming("east", "shop"))
    job: str = json.dumps(JOB)
    """The ACL Job as Kubernetes has it; empty if somebody has deleted it."""
    starts: bool = True
    """Whether Kubernetes accepts the pod that creates the tokens."""
    deadlocked: str = ""
    """The server whose stale reads hang."""
    containers: Iterator[str] = field(default_factory=lambda: iter(["one", "one", "one", "two"]))
    """The container of each client, each time that somebody asks."""
    actions: list[str] = field(default_factory=list[str])
    """Every change, in order."""
    arguments: list[str] = field(default_factory=list[str])
    """The arguments of all programs."""

    def run(self, script: str, *arguments: str, stdin: Input = None, stdout: IO[bytes] | None = None) -> str:
        """Answer a script."""
        self.arguments.extend(arguments)
        if "snapshot restore" in script:
            self.actions.append("restore")
        if script.endswith("kill 1"):
            self.actions.append(f"restart {self.pod}")
        if arguments == ("sh", "-c", "make_all"):
            self.actions.append(f"create tokens in {self.pod}")
        if "autopilot set-config" in script:
            self.actions.append(f"min-quorum {arguments[0]}")
        return "hangs\n" if "echo hangs" in script and self.pod == self.deadlocked else ""

    def call(self, path: str, method: str = "GET", body: object = None) -> Any:
        """Answer a call: the catalog lacks `east-1` when it is first read after a deregistration."""
        self.arguments.append(f"{method} {path} {body}")
        if method != "GET":
            self.actions.append(f"{method} {path} {json.dumps(body)}")
            return None
        nodes = [node("east-0", "new"), node("east-9", "gone"), node("east-client-0", "3")]
        if self.arguments.count("GET catalog/nodes None") > 2:
            nodes.append(node("east-1", "1"))
        return {
            "agent/members": [
                *(member("east-0", "new"), member("east-1", "1"), member("east-2", "2", status=4)),
                *(member("east-client-0", "3"), member("east-client-1", "4", status=4)),
            ],
            "catalog/nodes": nodes,
            "acl/token/self": {"AccessorID": "own"},
            "acl/tokens": [
                {"AccessorID": "own", "Description": "Initial Management Token", "SecretID": OWN_TOKEN},
                {"AccessorID": "foreign", "Description": "Initial Management Token", "SecretID": FOREIGN_TOKEN},
                {"AccessorID": "agent", "Description": "consul-cluster server", "SecretID": OWN_TOKEN},
                {"AccessorID": "former", "Description": "consul-cluster server", "SecretID": FOREIGN_TOKEN},
                {"AccessorID": "root", "Description": "Bootstrap Token (Global Management)", "SecretID": FOREIGN_TOKEN},
                {"AccessorID": "other", "Description": "web", "SecretID": "x"},
            ],
        }[path]

    def kubectl(self, *arguments: str, stdin: Input = None, stdout: IO[bytes] | None = None) -> str:
        """Answer a call of kubectl."""
        self.arguments.extend(arguments)
        if arguments[:2] == ("get", "statefulset"):
            return "5" if arguments[2] == "east" else ""
        if arguments[:3] == ("get", "secret", "east-acl-2"):
            return "agent.json management-first "
        if arguments[:2] == ("get", "pods"):
            container = next(self.containers)
            return json.dumps({"items": [client(name, container) for name in ("east-client-0", "east-client-1")]})
        if arguments[:3] == ("get", "job", "east-acl-1"):
            return self.job
        if arguments[:2] == ("get", POD):
            return "1" if self.starts else ""
        if arguments[:2] == ("get", "events"):
            refused = {"involvedObject": {"name": "east-acl-x"}, "lastTimestamp": "1", "reason": "FailedCreate"}
            return json.dumps({"items": [refused | {"message": "the label team is missing"}]})
        self.actions.append(arguments[0])
        return f"{POD}\n"


@pytest.fixture
def file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Return a snapshot; saving the data before the restore is an action without effect, and waiting takes no time."""

    def save(server: FakeServer, file: Path) -> None:
        server.actions.append(f"save {file.name}")

    monkeypatch.setattr("consul_cluster.cli.snapshots.restore.save", save)
    monkeypatch.setattr("consul_cluster.cli.snapshots.restore._POLL_SECONDS", 0)
    file = tmp_path / "a.snap"
    file.write_text("a snapshot")
    return file


# Clean-up tools delete finished Jobs.
@pytest.mark.parametrize("job", [json.dumps(JOB), ""], ids=["with the ACL Job", "after the ACL Job was deleted"])
def test_another_cluster_is_replaced_by_this_one(file: Path, capsys: pytest.CaptureFixture[str], job: str) -> None:
    server = FakeServer(job=job)
    restore(server, CLUSTER, file, REGISTRATIONS, file.with_name("before.snap"))
    assert server.actions == [
        "create",
        "save before.snap",
        "restore",
        "min-quorum 5",
        'PUT catalog/deregister {"Node": "east-9"}',
        # The script also deletes the other cluster's management token.
        f"create tokens in {POD}",
        "DELETE acl/token/former null",
        "DELETE acl/token/root null",
        "restart east-client-0",
        "delete",
    ]
    printed = capsys.readouterr().out
    assert "Waiting for 1 of 3 agents to register: east-1" in printed  # east-2 is dead
    for token in (OWN_TOKEN, FOREIGN_TOKEN):
        assert token not in printed
        assert not [argument for argument in server.arguments if token in argument]


@pytest.mark.parametrize(("status", "warns"), [(0, False), (STEP_REFUSED, True), (1, None)])
def test_only_refused_config_entries_let_the_restore_go_on(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], status: int, warns: bool | None
) -> None:
    def in_shell(_: FakeServer, script: str, *__: str) -> str:
        return run(["sh", "-ec", script, "sh", "sh", "-c", f"echo the reason; exit {status}"])

    with own_tokens(FakeServer(), CLUSTER) as create:
        monkeypatch.setattr(FakeServer, "run", in_shell)
        with pytest.raises(OperationError, match="the reason") if warns is None else nullcontext():
            create()
    assert ("the reason" in capsys.readouterr().out) is bool(warns)


def test_an_interrupted_restore_says_what_to_do(file: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("consul_cluster.basics.polling.time.sleep", Mock(side_effect=KeyboardInterrupt))
    with pytest.raises(OperationError, match=r"is not complete, .* restore the file again"):
        restore(FakeServer(), CLUSTER, file, REGISTRATIONS, file.with_name("before.snap"))


@pytest.mark.parametrize(
    ("cluster", "reason"),
    [(CLUSTER, "the label team is missing"), (replace(CLUSTER, acl_job=None), "no Job east-acl")],
    ids=["a refused pod", "a state without the Job"],
)
def test_nothing_changes_if_the_tokens_could_not_be_created(file: Path, cluster: RecordedCluster, reason: str) -> None:
    server = FakeServer(starts=False)
    with pytest.raises(OperationError, match=reason) as error:
        restore(server, cluster, file, REGISTRATIONS, file.with_name("before.snap"))
    assert "othing was changed" in str(error.value)
    assert not {"save before.snap", "restore"} & {*server.actions}


def test_without_acls_no_token_is_touched(file: Path) -> None:
    server = FakeServer()
    cluster = replace(CLUSTER, record=record_of({"aclEnabled": False}), acl_job=None)
    restore(server, cluster, file, REGISTRATIONS, file.with_name("before.snap"))
    changes = ["min-quorum 5", 'PUT catalog/deregister {"Node": "east-9"}', "restart east-client-0"]
    assert server.actions == ["save before.snap", "restore", *changes]


@pytest.mark.parametrize(
    ("containers", "reason"),
    [
        (["one"], "not in the catalog: east-1"),
        (["one", "one"], "are not ready: east-client-0"),
        (["one", "starting"], "are not ready: east-client-0"),
        (["one", "pending"], "are not ready: east-client-0"),
    ],
    ids=["a server", "a client that goes on", "a client that does not start", "a new pod without a node"],
)
def test_agents_that_do_not_return_in_time_are_named(
    file: Path, monkeypatch: pytest.MonkeyPatch, containers: list[str], reason: str
) -> None:
    monkeypatch.setattr("consul_cluster.cli.snapshots.restore._TIMEOUT_SECONDS", -1)
    server = FakeServer(containers=iter(["one", *containers, "two"]))
    with pytest.raises(OperationError, match=f"restore the file again.* {reason}"):
        restore(server, CLUSTER, file, REGISTRATIONS, file.with_name("before.snap"))


@pytest.mark.parametrize(("seconds", "result"), [(300, "is restored, but"), (-1, "is not complete")])
def test_a_deadlocked_server_is_named(file: Path, monkeypatch: pytest.MonkeyPatch, seconds: int, result: str) -> None:
    monkeypatch.setattr("consul_cluster.cli.snapshots.restore._TIMEOUT_SECONDS", seconds)
    with pytest.raises(OperationError, match=result) as error:
        restore(FakeServer(deadlocked="east-2"), CLUSTER, file, REGISTRATIONS, file.with_name("before.snap"))
    (line,) = (line for line in str(error.value).splitlines() if "hangs" in line)
    assert "kubectl -n shop delete pod east-2 " in line
